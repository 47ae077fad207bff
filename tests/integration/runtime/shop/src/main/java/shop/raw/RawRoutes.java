package shop.raw;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.pragmatica.lang.io.TimeSpan.timeSpan;

import java.util.Map;
import java.util.stream.Stream;
import org.pragmatica.aether.http.adapter.*;
import org.pragmatica.aether.http.handler.*;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.http.routing.*;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// A router that writes its responses itself.
public final class RawRoutes implements RouteSource, SliceRouterFactory<Raw>, SliceRouter {
    public Stream<Route<?>> routes() {
        return Stream.of(
            Route.get("/raw").to(_ -> null).named("get").asJson(),
            Route.post("/hooks/payments").to(_ -> null).named("pay").withSecurity(SecurityPolicy.publicRoute()).asJson());
    }

    public Promise<HttpResponseData> handle(HttpRequestContext request) {
        return switch (request.path()) {
            case "/raw/451" -> respond(451, Map.of(), "blocked");
            case "/raw/503" -> respond(503, Map.of("Retry-After", "7"), "confidential outage");
            case "/raw/moved" -> respond(302, Map.of("Location", "/items/7"), "");
            case "/raw/line-break" -> respond(302, Map.of("Location", "/items\r\nSet-Cookie: a=b"), "");
            case "/raw/invalid-name" -> respond(302, Map.of("New Location", "/items"), "");
            case "/raw/failure" -> Causes.cause("confidential failure").promise();
            case "/raw/error" -> throw new NoClassDefFoundError("confidential class");
            case "/raw/late" -> Promise.<HttpResponseData>promise().timeout(timeSpan(300).millis()).fold(_ -> respond(200, Map.of(), "late"));
            default -> respond(202, Map.of(), "got " + request.headers().get("signature") + new String(request.body(), UTF_8));
        };
    }

    private static Promise<HttpResponseData> respond(int status, Map<String, String> headers, String body) {
        return Promise.success(new HttpResponseData(status, headers, body.getBytes(UTF_8)));
    }

    public Class<Raw> sliceType() { return Raw.class; }
    public int routeSecurityContract() { return 1; }
    public SliceRouter create(Raw slice) { return this; }
    public SliceRouter create(Raw slice, JsonMapper mapper) { return this; }
    public SliceVersionRegistry versionRegistry() { return RouteSource.super.versionRegistry(); }
    public SliceRouter withObservability(String name, VersioningMetricsSink sink) { return this; }
    public SliceRouter withInvocationCells(RouteDecorator decorator) { return this; }
}
