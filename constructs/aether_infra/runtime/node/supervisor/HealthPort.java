package aetherinfra.supervisor;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import module java.base;

/** The port that load balancers, Prometheus and the other supervisors probe. It needs no key, so it reveals no secret. */
final class HealthPort {
    private final Status status;

    HealthPort(Status status) {
        this.status = status;
    }

    HttpServer start(int port) throws IOException {
        // A client that never finishes its request must not hold a connection forever.
        System.setProperty("sun.net.httpserver.maxReqTime", "10");
        System.setProperty("sun.net.httpserver.maxRspTime", Integer.toString(Timeouts.TRANSFER));
        System.setProperty("sun.net.httpserver.nodelay", "true");
        var server = HttpServer.create(new InetSocketAddress(port), 0, "/", this::respond);
        server.setExecutor(Executors.newVirtualThreadPerTaskExecutor());
        server.start();
        return server;
    }

    private void respond(HttpExchange exchange) throws IOException {
        try (exchange) {
            var content = find(exchange.getRequestURI().getPath());
            var body = content.orElse("").getBytes(StandardCharsets.UTF_8);
            boolean hasBody = body.length > 0 && !exchange.getRequestMethod().equals("HEAD");
            exchange.getResponseHeaders().set("Content-Type", "text/plain; charset=utf-8");
            exchange.sendResponseHeaders(content.isPresent() ? 200 : 404, hasBody ? body.length : -1);
            if (hasBody) {
                exchange.getResponseBody().write(body);
            }
        }
    }

    /** The content at a path. A condition is a path that exists only while the condition holds. */
    private Optional<String> find(String path) {
        var round = status.round;
        if (status.workerReport.get(path) instanceof String report) {
            return Optional.of(report);
        }
        return switch (path) {
            case "/health/live" -> Optional.of("");
            case "/slot" -> Optional.of(status.report);
            case "/metrics.txt" -> Optional.of(status.metrics);
            case "/serving" -> round.filter(each -> each.gates().isServing()).map(_ -> "");
            case "/ready" -> round.filter(each -> each.gates().isReady()).map(_ -> "");
            case "/member" -> round.filter(Status.Round::isMember).map(_ -> "");
            case "/reason.txt" -> round.filter(each -> !each.reason().isEmpty()).map(each -> each.reason() + "\n");
            default -> status.problems.stream().filter(each -> path.equals("/" + each.word())).findAny().map(_ -> "");
        };
    }
}
