package demo;

import java.util.stream.Stream;
import org.pragmatica.aether.http.adapter.*;
import org.pragmatica.http.routing.*;
import org.pragmatica.json.JsonMapper;
import org.pragmatica.lang.Promise;

/// Responds with the value of an environment variable.
public final class HelloRoutes implements RouteSource, SliceRouterFactory<Hello> {
    public Stream<Route<?>> routes() {
        return Stream.of(Route.<String>get("/variables/").withPath(PathParameter.aString()).to(HelloRoutes::read).named("read").asText());
    }

    private static Promise<String> read(String name) {
        return Promise.success(System.getenv().getOrDefault(name, "unset"));
    }

    public Class<Hello> sliceType() {
        return Hello.class;
    }

    public SliceRouter create(Hello slice) {
        return create(slice, JsonMapper.defaultJsonMapper());
    }

    public SliceRouter create(Hello slice, JsonMapper mapper) {
        return SliceRouter.sliceRouter(this, cause -> HttpError.httpError(HttpStatus.INTERNAL_SERVER_ERROR, cause), mapper);
    }
}
