package demo;

import static java.util.concurrent.TimeUnit.MILLISECONDS;

import java.util.concurrent.CompletableFuture;
import java.util.stream.Stream;
import org.pragmatica.aether.http.adapter.*;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.http.routing.*;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Promise;

/// Routes that respond late, never, with an error or with a large body. Every other path below /hello responds at once.
public final class HelloRoutes implements RouteSource, SliceRouterFactory<Hello> {
    public Stream<Route<?>> routes() {
        return Stream.of(Route.get("/hello").to(_ -> null).named("greet").asJson());
    }

    public Class<Hello> sliceType() {
        return Hello.class;
    }

    public SliceRouter create(Hello slice, JsonMapper mapper) {
        return create(slice);
    }

    public SliceRouter create(Hello slice) {
        return request -> {
            Promise<HttpResponseData> response = Promise.promise();
            switch (request.path()) {
                case "/hello/never" -> System.out.println("A request hangs");
                case "/hello/late" -> CompletableFuture.delayedExecutor(500, MILLISECONDS).execute(() -> respond(response, 200, "late"));
                case "/hello/error" -> respond(response, 503, "");
                case "/hello/large" -> respond(response, 200, "x".repeat(32 << 20));
                default -> respond(response, 200, "got " + request.body().length);
            }
            return response;
        };
    }

    private static void respond(Promise<HttpResponseData> response, int status, String body) {
        response.succeed(HttpResponseData.httpResponseData(status, body));
    }
}
