package aetherinfra.supervisor;

import com.sun.net.httpserver.HttpExchange;
import module java.base;
import protocol.Protocol;

/**
 * A core node's service for the other nodes, on its health port. It gives the workers the record and the JARs, stores their
 * reports, and carries the {@link JarExchange}. Every message has a {@link Seal}, so a worker sends no API key.
 */
final class Feed {
    static final String PATH = "/feed";
    /** Aether holds a whole JAR in its heap while it sends it. */
    private static final int DOWNLOADS = 2;
    private static final long CACHE_NANOS = 200_000_000;

    private final Aether aether;
    private final JarExchange jars;
    private final Seal seal;
    private final Status status;
    private final Semaphore downloads = new Semaphore(DOWNLOADS);
    /** The time since each worker's last report, by its key. A worker asks the core nodes in turn. */
    private final Map<String, Clock> silences = new ConcurrentHashMap<>();
    private Map<String, String> keys = Map.of();
    private long readAt = System.nanoTime() - CACHE_NANOS;

    Feed(Aether aether, JarExchange jars, Seal seal, Status status) {
        this.aether = aether;
        this.jars = jars;
        this.seal = seal;
        this.status = status;
    }

    /** Sends a question to a core node's health port. It throws unless the whole response is genuine. */
    static void ask(Http node, Seal seal, Map<String, String> question, int seconds, OutputStream answer) throws IOException {
        var request = new ByteArrayOutputStream();
        var salt = seal.write(Seal.REQUEST, new ByteArrayInputStream(Json.format(question).getBytes(StandardCharsets.UTF_8)), request);
        try (var response = node.exchange(PATH, request.toByteArray(), seconds)) {
            seal.read(salt, response, answer);
        }
    }

    /** Status 403 means that the request is not genuine, and 503 that another core node should be asked. */
    void respond(HttpExchange exchange) throws IOException {
        try (exchange) {
            var request = new ByteArrayOutputStream();
            byte[] salt;
            try {
                salt = seal.read(Seal.REQUEST, exchange.getRequestBody(), request);
            } catch (IOException _) {
                exchange.sendResponseHeaders(403, -1);
                return;
            }
            var question = Json.parse(request.toString(StandardCharsets.UTF_8));
            var round = status.round.filter(Status.Round::isMember);
            if (!question.get("send").text().isEmpty()) {
                sendFile(exchange, salt, jars.findOwn(question.get("send").text()));
            } else if (!question.get("fetch").text().isEmpty()) {
                var outcome = jars.obtain(question.get("fetch").text());
                send(exchange, salt, new ByteArrayInputStream(outcome.name().getBytes(StandardCharsets.UTF_8)));
            } else if (round.isEmpty()) {
                exchange.sendResponseHeaders(503, -1);
            } else if (question.get("jar").text().isEmpty()) {
                sendOffer(exchange, salt, round.get());
                storeReport(Protocol.KEY_WORKER + "." + question.get("id").text(), question.get("report").text());
            } else {
                sendJar(exchange, salt, question.get("jar").text());
            }
        }
    }

    private void sendOffer(HttpExchange exchange, byte[] salt, Status.Round round) throws IOException {
        var offer = Offer.of(readKeys(), round.snapshot().own().size(), status.applications).map(Offer::format).orElse("");
        send(exchange, salt, new ByteArrayInputStream(offer.getBytes(StandardCharsets.UTF_8)));
    }

    /** An empty response says that the repository lacks the JAR. Unlike a status, nobody can forge it. */
    private void sendJar(HttpExchange exchange, byte[] salt, String path) throws IOException {
        if (!downloads.tryAcquire()) {
            exchange.sendResponseHeaders(429, -1);
            return;
        }
        try (var jar = aether.openJar(path).orElseGet(InputStream::nullInputStream)) {
            send(exchange, salt, jar);
        } finally {
            downloads.release();
        }
    }

    private void sendFile(HttpExchange exchange, byte[] salt, Optional<Path> file) throws IOException {
        try (var content = file.isPresent() ? Files.newInputStream(file.get()) : InputStream.nullInputStream()) {
            send(exchange, salt, content);
        }
    }

    private void send(HttpExchange exchange, byte[] salt, InputStream content) throws IOException {
        exchange.sendResponseHeaders(200, 0);
        seal.write(salt, content, exchange.getResponseBody());
        exchange.getResponseBody().close();
    }

    private void storeReport(String key, String report) throws IOException {
        silences.put(key, new Clock());
        if (!report.equals(readKeys().get(key))) {
            aether.setOverride(key, report);
        }
    }

    /** However many workers ask, Aether gets only a few requests in a second. */
    private synchronized Map<String, String> readKeys() throws IOException {
        if (System.nanoTime() - readAt >= CACHE_NANOS) {
            keys = aether.overrides();
            readAt = System.nanoTime();
        }
        return keys;
    }

    /** On the leader, removes the reports of the workers that have gone. Returns the seconds until the next round. */
    double forget() {
        try {
            if (status.round.filter(Status.Round::isLeader).isEmpty()) {
                silences.clear();
                return Timeouts.WRITE;
            }
            var stored = readKeys();
            silences.keySet().retainAll(stored.keySet());
            for (var key : stored.keySet().stream().filter(each -> each.startsWith(Protocol.KEY_WORKER + ".")).toList()) {
                int limit = stored.get(key).matches("\\S+ stopped [0-9]+") ? Timeouts.STOPPED_WORKER : Timeouts.SILENT_WORKER;
                if (silences.computeIfAbsent(key, _ -> new Clock()).seconds() >= limit) {
                    Log.line("removing the report " + key + ", whose worker has gone");
                    aether.deleteOverride(key);
                }
            }
        } catch (IOException _) {
            silences.clear(); // The workers cannot have reported either.
        }
        return Timeouts.WRITE;
    }
}
