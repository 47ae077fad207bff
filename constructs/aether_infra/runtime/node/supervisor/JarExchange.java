package aetherinfra.supervisor;

import com.sun.net.httpserver.HttpExchange;
import module java.base;

/**
 * Copies the {@link JarFiles} between the core nodes, apart from the connections that carry their votes.
 *
 * <p>This node's Aether sends `GET /jars/SHA1/PATH` to get a file into its directory, and `PUT` to get one to the other nodes.
 * Those ask each other through the {@link Feed}.
 */
final class JarExchange {
    static final String PATH = "/jars/";
    /** No part of the path can leave the volume's directory. */
    private static final Pattern NAME = Pattern.compile("([0-9a-f]{40})/((?:\\w[^/]*/)+\\w[^/]*)");

    private final JarFiles files;
    private final Store store;
    private final Seal seal;
    private final Supplier<Cluster> cluster;

    /** The health ports of the other core nodes that respond, and the number of voters. */
    record Cluster(List<Http> others, int voters) {}

    enum Outcome { FOUND, MISSING, FAILED }

    JarExchange(JarFiles files, Store store, Seal seal, Supplier<Cluster> cluster) {
        this.files = files;
        this.store = store;
        this.seal = seal;
        this.cluster = cluster;
    }

    /** The response has no content. It is 503 if a quorum has not stored a file, or if a node that may have it has failed. */
    void respond(HttpExchange exchange) throws IOException {
        try (exchange) {
            var name = exchange.getRequestURI().getPath().substring(PATH.length());
            if (!exchange.getRemoteAddress().getAddress().isLoopbackAddress() || !NAME.matcher(name).matches()) {
                exchange.sendResponseHeaders(404, -1);
            } else {
                boolean isDone = exchange.getRequestMethod().equals("PUT") ? spread(name) : obtain(name) != Outcome.FAILED;
                exchange.sendResponseHeaders(isDone ? 204 : 503, -1);
            }
        }
    }

    /** Returns a file of this node, which may be only on its volume. */
    Optional<Path> findOwn(String name) throws IOException {
        var parts = NAME.matcher(name);
        if (!parts.matches()) {
            return Optional.empty();
        }
        if (files.find(parts.group(1)).isEmpty()) {
            files.retired().add(parts.group(1), output -> store.copy(parts.group(2), output));
        }
        return files.find(parts.group(1));
    }

    /** Aether takes a library that is missing for one of its own, so a failure must not look like that. */
    Outcome obtain(String name) {
        var attempts = new ArrayList<Callable<Boolean>>(List.of(() -> findOwn(name).isPresent()));
        for (var node : cluster.get().others()) {
            attempts.add(() -> files.add(name.split("/")[0], output -> Feed.ask(node, seal, Map.of("send", name), Timeouts.RETRY, output)));
        }
        var outcome = Outcome.MISSING;
        for (var attempt : attempts) {
            try {
                if (attempt.call()) {
                    return Outcome.FOUND;
                }
            } catch (Exception error) {
                Log.line("cannot copy " + name + ": " + error.getMessage());
                outcome = Outcome.FAILED;
            }
        }
        return outcome;
    }

    /** The nodes that are slower than a quorum finish in the background. */
    private boolean spread(String name) {
        var now = cluster.get();
        var results = new LinkedTransferQueue<Boolean>();
        now.others().forEach(node -> Thread.startVirtualThread(() -> results.add(askToFetch(node, name))));
        int missing = Quorum.of(now.voters()) - 1;
        try {
            for (int pending = now.others().size(); pending > 0 && missing > 0; pending--) {
                missing -= results.take() ? 1 : 0;
            }
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
        return missing == 0;
    }

    private boolean askToFetch(Http node, String name) {
        try {
            var response = new ByteArrayOutputStream();
            Feed.ask(node, seal, Map.of("fetch", name), Timeouts.TRANSFER, response);
            return response.toString(StandardCharsets.UTF_8).equals(Outcome.FOUND.name());
        } catch (IOException _) {
            return false;
        }
    }
}
