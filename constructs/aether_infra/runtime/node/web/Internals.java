package aetherinfra.web;

import aetherinfra.repairs.Linker;
import java.lang.invoke.VarHandle;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pragmatica.aether.http.AppHttpServer;
import org.pragmatica.aether.http.HttpRoutePublisher;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalResolution;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.adapter.ErrorMapper;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.handler.HttpRouteDefinition;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.http.HttpRequest;
import org.pragmatica.http.routing.RouteShapeSelector;
import org.pragmatica.http.server.HttpServerConfig;

/// What several repairs need of Aether's private state.
final class Internals {
    private static final VarHandle CONFIG = findField(WebRepairs.INITIALIZER, "config", HttpServerConfig.class);
    private static final VarHandle ROUTES = findField(WebRepairs.PUBLISHER, "publishedRoutes", Map.class);
    private static final VarHandle MAPPER = findField(WebRepairs.ROUTER, "errorMapper", ErrorMapper.class);

    private Internals() {}

    static boolean isApplicationPort(Object initializer) {
        return ((HttpServerConfig) CONFIG.get(initializer)).name().equals("app-http");
    }

    static boolean hasRoute(AppHttpServer server, HttpRequest request) {
        var path = request.path().endsWith("/") ? request.path() : request.path() + "/";
        return !server.httpRoutePublisher().unwrap().resolveLocal(request.method().name(), path).isEmpty();
    }

    /// The routes of the slices that run on this node.
    @SuppressWarnings("unchecked")
    static Stream<HttpRouteDefinition> listRoutes(HttpRoutePublisher publisher, String method) {
        var routes = (Map<?, List<HttpRouteDefinition>>) ROUTES.get((Object) publisher);
        return routes.values().stream().flatMap(Collection::stream).filter(each -> each.httpMethod().equals(method));
    }

    /// The route that Aether has selected for a path, as its JAR declares it. It is absent if the slice has just stopped.
    static Optional<HttpRouteDefinition> findDefinition(HttpRoutePublisher publisher, LocalRouteInfo route, String path) {
        var candidates = listRoutes(publisher, route.httpMethod())
                .filter(each -> each.artifactCoord().equals(route.artifactCoord()) && each.pathPrefix().equals(route.pathPrefix()))
                .toList();
        return RouteShapeSelector.select(candidates, path).toOptional();
    }

    /// The class that has created the error mapper of Aether's own router. It is absent for any other kind of router.
    static Optional<Class<?>> findAuthor(SliceRouter router) {
        var isStandard = MAPPER.coordinateTypes().getFirst().isInstance(router);
        return isStandard ? Optional.of(MAPPER.get((Object) router).getClass().getNestHost()) : Optional.empty();
    }

    static LocalResolution withPolicy(LocalResolution local, SecurityPolicy policy) {
        var route = local.route();
        var changed = new LocalRouteInfo(route.httpMethod(), route.pathPrefix(), route.artifactCoord(), route.sliceMethod(), policy);
        return new LocalResolution(changed, local.router());
    }

    private static VarHandle findField(String owner, String name, Class<?> type) {
        return Linker.privateField(Linker.privateClass(owner.replace('/', '.')), name, type);
    }
}
