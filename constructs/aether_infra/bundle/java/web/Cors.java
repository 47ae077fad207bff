package repairs.web;

import io.netty.handler.codec.http.HttpHeaders;
import java.util.List;
import java.util.stream.Stream;
import org.pragmatica.http.server.RequestContext;
import org.pragmatica.http.server.ResponseWriter;

/** Adds the CORS headers for the origins in `cors_origins`. Cookies are never allowed. */
final class Cors {
    private static final String ANY = "*";
    private static final String ALLOW_ORIGIN = "Access-Control-Allow-Origin";
    private static final String REQUEST_METHOD = "Access-Control-Request-Method";
    private static final String PREFLIGHT_SECONDS = "600";
    private static final List<String> ORIGINS = Stream.of(System.getenv().getOrDefault("AETHER_INFRA_CORS_ORIGINS", "").split(","))
        .filter(each -> !each.isEmpty())
        .toList();

    static boolean isEnabled() {
        return !ORIGINS.isEmpty();
    }

    static boolean isAllowedPreflight(RequestContext request) {
        return request.method().name().equals("OPTIONS")
            && !request.headers().getAll(REQUEST_METHOD).isEmpty()
            && request.headers().getAll("Origin").stream().anyMatch(Cors::isAllowed);
    }

    /** Allows every method and header, because the request that follows still needs its credentials. */
    static void answerPreflight(RequestContext request, ResponseWriter response) {
        response.header("Access-Control-Allow-Methods", request.headers().getAll(REQUEST_METHOD).getFirst())
            .header("Access-Control-Allow-Headers", String.join(",", request.headers().getAll("Access-Control-Request-Headers")))
            .header("Access-Control-Max-Age", PREFLIGHT_SECONDS)
            .noContent();
    }

    /** The origin is null if the request has none. A response whose router has set the allowed origin stays unchanged. */
    static void addHeaders(String origin, HttpHeaders response) {
        if (response.contains(ALLOW_ORIGIN)) {
            return;
        }
        // Without this header, a cache would serve the response for one origin to all origins.
        response.add("Vary", "Origin");
        if (origin != null && isAllowed(origin)) {
            response.set(ALLOW_ORIGIN, ORIGINS.contains(ANY) ? ANY : origin).set("Access-Control-Expose-Headers", ANY);
        }
    }

    private static boolean isAllowed(String origin) {
        return ORIGINS.contains(ANY) || ORIGINS.contains(origin);
    }
}
