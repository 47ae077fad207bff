package aetherinfra.supervisor;

import module java.base;

/**
 * This node's files of the cluster's repository, each named by its SHA-1. Aether's JVM and the supervisor both use them.
 *
 * @param port the health port of a core node, whose {@link JarExchange} reaches the other nodes; otherwise 0
 */
public record JarFiles(Path directory, int port) {
    private static final String DIRECTORY_PROPERTY = "aether-infra.jars";
    private static final String PORT_PROPERTY = "aether-infra.jars-port";
    /** The subdirectory for the JARs of slices that have stopped, and for copies from the volume. */
    private static final String RETIRED = "retired";
    /** On a VM, `/tmp` counts as the container's memory. */
    private static final long MAX_RETIRED_BYTES = 32 << 20;

    interface Source {
        void copyTo(OutputStream output) throws IOException;
    }

    /** The files as Aether's JVM sees them. A node without a supervisor has them only for itself. */
    public static JarFiles ofAether() {
        var directory = System.getProperty(DIRECTORY_PROPERTY, System.getProperty("java.io.tmpdir") + "/jars");
        return new JarFiles(Path.of(directory), Integer.getInteger(PORT_PROPERTY, 0));
    }

    /** The options with which {@link #ofAether} returns this object. */
    String formatOptions() {
        return "-D" + DIRECTORY_PROPERTY + "=" + directory + " -D" + PORT_PROPERTY + "=" + port;
    }

    /** The files that may be removed while no slice uses them. */
    JarFiles retired() {
        return new JarFiles(directory.resolve(RETIRED), 0);
    }

    Optional<Path> find(String sha1) {
        return Stream.of(directory, directory.resolve(RETIRED)).map(each -> each.resolve(sha1)).filter(Files::exists).findFirst();
    }

    /** Like {@link #find}, but the supervisor fetches a missing file. `path` is its place in a Maven repository. */
    public Optional<Path> obtain(String sha1, String path) throws IOException {
        if (port > 0 && find(sha1).isEmpty()) {
            askSupervisor("GET", sha1, path);
        }
        return find(sha1);
    }

    /** Stores a file on this node only. */
    public Path keep(byte[] content) throws IOException {
        var sha1 = hash("SHA-1", content);
        add(sha1, output -> new ByteArrayInputStream(content).transferTo(output));
        return directory.resolve(sha1);
    }

    /** Stores an upload, and returns once a quorum of the core nodes has it. */
    public void share(String path, byte[] content) throws IOException {
        var file = keep(content);
        if (port > 0) {
            askSupervisor("PUT", file.getFileName().toString(), path);
        }
    }

    private void askSupervisor(String method, String sha1, String path) throws IOException {
        new Http("127.0.0.1", port, Map.of()).send(method, JarExchange.PATH + sha1 + "/" + path, "", Timeouts.TRANSFER);
    }

    /** Adds a file if the source has the right bytes, and returns whether it has. */
    boolean add(String sha1, Source source) throws IOException {
        var part = Files.createTempFile(Files.createDirectories(directory), "", ".part");
        try {
            var digest = newDigest("SHA-1");
            try (var output = new DigestOutputStream(Files.newOutputStream(part), digest)) {
                source.copyTo(output);
            }
            boolean isRight = HexFormat.of().formatHex(digest.digest()).equals(sha1);
            if (isRight) {
                Files.move(part, directory.resolve(sha1), StandardCopyOption.ATOMIC_MOVE);
            }
            return isRight;
        } finally {
            Files.deleteIfExists(part);
        }
    }

    /** Sets the JAR of a stopped slice aside, and removes the oldest of those. The volumes have the recorded versions. */
    public void retire(Path jar, Collection<Path> used) throws IOException {
        var retired = Files.createDirectories(directory.resolve(RETIRED));
        var moved = Files.move(jar, retired.resolve(jar.getFileName()), StandardCopyOption.ATOMIC_MOVE);
        Files.setLastModifiedTime(moved, FileTime.from(Instant.now()));
        var unused = Stream.of(retired.toFile().listFiles()).filter(file -> !used.contains(file.toPath()));
        long bytes = 0;
        for (var file : unused.sorted(Comparator.comparing(File::lastModified).reversed()).toList()) {
            bytes += file.length();
            if (bytes > MAX_RETIRED_BYTES) {
                Files.delete(file.toPath());
            }
        }
    }

    public static String hash(String algorithm, byte[] content) {
        return HexFormat.of().formatHex(newDigest(algorithm).digest(content));
    }

    static MessageDigest newDigest(String algorithm) {
        try {
            return MessageDigest.getInstance(algorithm);
        } catch (NoSuchAlgorithmException error) {
            throw new IllegalStateException(error);
        }
    }
}
