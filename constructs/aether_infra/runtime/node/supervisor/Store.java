package aetherinfra.supervisor;

import module java.base;

/** The record and its JARs in `/data/applications`, in format 2. The directory is a Maven repository, which Aether also reads. */
final class Store {
    /** No node has a JAR of the record. */
    static final class MissingJarException extends IOException {
        private static final long serialVersionUID = 1;

        MissingJarException(String message) {
            super(message);
        }
    }

    /** Copies a JAR between the cluster's repository and a file. */
    interface Transfer {
        void run(String path, Path file) throws IOException;
    }

    private static final String DIRECTORY = "applications";
    private static final String RECORD = DIRECTORY + "/desired";
    private static final String FORMAT_1_RECORD = DIRECTORY + "/deployed";
    private static final String PART = ".part";

    private final Volume volume;
    /** JARs pass through this file, so that a slow network is not mistaken for a hung volume. */
    private final Path scratch;
    private final JarFiles uploads;
    /** The {@link #describe description} of each file whose checksum is known. Reading them all again would delay each release. */
    private final Map<String, String> verified = new ConcurrentHashMap<>();

    Store(Volume volume, Path scratch, JarFiles uploads) {
        this.volume = volume;
        this.scratch = scratch;
        this.uploads = uploads;
    }

    boolean isWritable() {
        return volume.isWritable();
    }

    Desired read() throws IOException {
        return volume.access(Timeouts.DISK, root -> {
            if (Files.exists(root.resolve(RECORD))) {
                return Desired.parse(Files.readString(root.resolve(RECORD)));
            }
            var former = root.resolve(FORMAT_1_RECORD);
            return Files.exists(former) ? Desired.parseFormat1(Files.readString(former)) : Desired.NONE;
        });
    }

    /** Replaces nothing before every new file is complete, so a full disk keeps the previous generation intact. */
    void save(Desired record, Transfer download) throws IOException {
        try {
            var added = new HashSet<String>();
            for (var row : record.rows()) {
                if (!added.contains(row.path()) && !has(row) && fetch(row, download)) {
                    added.add(row.path());
                }
            }
            volume.access(Timeouts.TRANSFER, root -> commit(root, record, added));
        } finally {
            Files.deleteIfExists(scratch);
            removeFiles(file -> file.endsWith(PART));
        }
        var kept = record.rows().stream().map(Desired.Row::path).collect(Collectors.toSet());
        verified.keySet().retainAll(kept);
        removeFiles(file -> file.endsWith(".jar") && !kept.contains(file));
    }

    private boolean has(Desired.Row row) throws IOException {
        return volume.access(Timeouts.TRANSFER, root -> {
            var file = root.resolve(DIRECTORY).resolve(row.path());
            return Files.exists(file) && (describe(file, row).equals(verified.get(row.path())) || matches(file, row));
        });
    }

    private static String describe(Path file, Desired.Row row) throws IOException {
        return row.sha1() + " " + Files.size(file) + " " + Files.getLastModifiedTime(file);
    }

    private static boolean matches(Path file, Desired.Row row) throws IOException {
        if (row.sha1().equals(Desired.UNKNOWN)) {
            return true;
        }
        try (var content = new DigestInputStream(Files.newInputStream(file), JarFiles.newDigest("SHA-1"))) {
            content.transferTo(OutputStream.nullOutputStream());
            return HexFormat.of().formatHex(content.getMessageDigest().digest()).equals(row.sha1());
        }
    }

    /** Writes a JAR beside its final place, and returns whether it has found one. */
    private boolean fetch(Desired.Row row, Transfer download) throws IOException {
        var uploaded = uploads.find(row.sha1());
        if (uploaded.isEmpty() && !download(row, download)) {
            return false;
        }
        return volume.access(Timeouts.TRANSFER, root -> {
            var part = root.resolve(DIRECTORY).resolve(row.path() + PART);
            Files.createDirectories(part.getParent());
            Volume.sync(Files.copy(uploaded.orElse(scratch), part, StandardCopyOption.REPLACE_EXISTING));
            verified.put(row.path(), describe(part, row));
            return true;
        });
    }

    /** Returns false for a missing JAR without a checksum. Another tool may have deployed it from a remote repository. */
    private boolean download(Desired.Row row, Transfer download) throws IOException {
        try {
            download.run(row.path(), scratch);
        } catch (IOException error) {
            if (row.sha1().equals(Desired.UNKNOWN) && Http.hasStatus(error, 404)) {
                return false;
            }
            throw new MissingJarException("cannot download " + row.stored() + ": " + error.getMessage());
        }
        if (!matches(scratch, row)) {
            throw new MissingJarException("the cluster has another build of " + row.stored());
        }
        return true;
    }

    private static Path commit(Path root, Desired record, Set<String> added) throws IOException {
        var directory = Files.createDirectories(root.resolve(DIRECTORY));
        var part = Files.writeString(root.resolve(RECORD + PART), record + "\n");
        Volume.sync(part);
        for (var path : added) {
            Files.move(directory.resolve(path + PART), directory.resolve(path), StandardCopyOption.ATOMIC_MOVE);
        }
        Files.move(part, root.resolve(RECORD), StandardCopyOption.ATOMIC_MOVE);
        Files.deleteIfExists(root.resolve(FORMAT_1_RECORD));
        Volume.sync(directory);
        return directory;
    }

    /** Removes the files whose relative path matches, and the directories that are then empty. */
    private void removeFiles(Predicate<String> isUnwanted) throws IOException {
        volume.access(Timeouts.TRANSFER, root -> {
            var directory = root.resolve(DIRECTORY);
            for (var path : Volume.listDeepestFirst(directory)) {
                boolean isEmptyDirectory = Arrays.equals(path.toFile().list(), new String[0]) && !path.equals(directory);
                if (isEmptyDirectory || (Files.isRegularFile(path) && isUnwanted.test(directory.relativize(path).toString()))) {
                    Files.delete(path);
                }
            }
            return directory;
        });
    }

    /** Uploads a JAR if this volume has the recorded build, and returns whether it has. */
    boolean upload(Desired.Row row, Transfer upload) throws IOException {
        if (!has(row)) {
            return false;
        }
        try {
            Files.deleteIfExists(scratch);
            volume.access(Timeouts.TRANSFER, root -> Files.copy(root.resolve(DIRECTORY).resolve(row.path()), scratch));
            upload.run(row.path(), scratch);
            return true;
        } finally {
            Files.deleteIfExists(scratch);
        }
    }

    /** Copies the file at a path of the Maven repository, if there is one. */
    void copy(String path, OutputStream output) throws IOException {
        volume.access(Timeouts.RETRY, root -> {
            var file = root.resolve(DIRECTORY).resolve(path);
            return Files.exists(file) ? Files.copy(file, output) : 0;
        });
    }

    /** Moves the files to `/data/rejected-applications`, where `app restore` can read them. */
    void setAside() throws IOException {
        volume.access(Timeouts.TRANSFER,
                root -> Files.move(root.resolve(DIRECTORY), Volume.deleteTree(root.resolve("rejected-applications"))));
    }
}
