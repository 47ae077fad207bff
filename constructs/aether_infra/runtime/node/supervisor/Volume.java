package aetherinfra.supervisor;

import module java.base;

/** The node's `/data`. A network file system can hang, so every access runs in another thread, with a deadline. */
final class Volume {
    interface Access<T> {
        T run(Path root) throws IOException;
    }

    private final Path root;
    private final ExecutorService threads = Executors.newCachedThreadPool(Thread.ofPlatform().daemon().factory());
    private volatile Future<?> overdue = CompletableFuture.completedFuture(null);
    private volatile boolean isWritable = true;

    Volume(Path root) {
        this.root = root;
    }

    <T> T access(int seconds, Access<T> access) throws IOException {
        if (isHung()) {
            throw new IOException(root + " does not respond");
        }
        var result = threads.submit(() -> access.run(root));
        try {
            return result.get(seconds, TimeUnit.SECONDS);
        } catch (TimeoutException _) {
            overdue = result;
            throw new IOException(root + " does not respond");
        } catch (ExecutionException | InterruptedException error) {
            throw new IOException(error.getCause());
        }
    }

    boolean isHung() {
        return !overdue.isDone();
    }

    /** Whether the last `probe` has succeeded. */
    boolean isWritable() {
        return isWritable && !isHung();
    }

    void probe() {
        try {
            isWritable = access(Timeouts.DISK, root -> Files.deleteIfExists(Files.writeString(root.resolve("probe"), "probe")));
        } catch (IOException _) {
            isWritable = false;
        }
    }

    static void sync(Path file) throws IOException {
        try (var channel = FileChannel.open(file)) {
            channel.force(true);
        }
    }

    /** Every path below a directory, and then that directory. It is empty if the directory does not exist. */
    static List<Path> listDeepestFirst(Path directory) throws IOException {
        if (!Files.exists(directory, LinkOption.NOFOLLOW_LINKS)) {
            return List.of();
        }
        try (var paths = Files.walk(directory)) {
            return paths.toList().reversed();
        }
    }

    static Path deleteTree(Path directory) throws IOException {
        for (var path : listDeepestFirst(directory)) {
            Files.delete(path);
        }
        return directory;
    }
}
