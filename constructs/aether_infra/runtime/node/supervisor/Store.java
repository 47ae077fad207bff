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

    Store(Volume volume, Path scratch) {
        this.volume = volume;
        this.scratch = scratch;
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
        removeFiles(file -> file.endsWith(".jar") && !kept.contains(file));
    }

    private boolean has(Desired.Row row) throws IOException {
        return volume.access(Timeouts.TRANSFER, root -> matches(root.resolve(DIRECTORY).resolve(row.path()), row));
    }

    private static boolean matches(Path file, Desired.Row row) throws IOException {
        if (!Files.exists(file) || row.sha1().equals(Desired.UNKNOWN)) {
            return Files.exists(file);
        }
        try (var content = new DigestInputStream(Files.newInputStream(file), MessageDigest.getInstance("SHA-1"))) {
            content.transferTo(OutputStream.nullOutputStream());
            return HexFormat.of().formatHex(content.getMessageDigest().digest()).equals(row.sha1());
        } catch (NoSuchAlgorithmException error) {
            throw new IllegalStateException(error);
        }
    }

    /** Returns false for a missing JAR without a checksum. Another tool may have deployed it from a remote repository. */
    private boolean fetch(Desired.Row row, Transfer download) throws IOException {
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
        return volume.access(Timeouts.TRANSFER, root -> {
            var part = root.resolve(DIRECTORY).resolve(row.path() + PART);
            Files.createDirectories(part.getParent());
            Volume.sync(Files.copy(scratch, part, StandardCopyOption.REPLACE_EXISTING));
            return true;
        });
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

    /** Moves the files to `/data/rejected-applications`, where `app restore` can read them. */
    void setAside() throws IOException {
        volume.access(Timeouts.TRANSFER,
                root -> Files.move(root.resolve(DIRECTORY), Volume.deleteTree(root.resolve("rejected-applications"))));
    }
}
