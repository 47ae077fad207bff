package repairs.web;

import java.util.List;
import java.util.Set;
import org.pragmatica.aether.http.AppHttpServerImpl;
import org.pragmatica.aether.http.AppHttpServerImpl.RouteTable;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.HttpRouteRegistry.RouteInfo;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.aether.slice.kvstore.AetherKey.HttpNodeRouteKey;
import org.pragmatica.http.HttpMethod;
import org.pragmatica.http.server.NettyHttpServer.NettyRequestContext;
import org.pragmatica.http.server.NettyHttpServer.NettyResponseWriter;
import org.pragmatica.http.server.RequestContext;
import org.pragmatica.http.server.ResponseWriter;
import org.pragmatica.lang.Option;
import repairs.web.Endpoint.Selection;

/**
 * Selects one route for each request. That route determines both the access policy and the handler.
 *
 * <p>Aether searches three times, by prefix and in different orders: for the policy, the slice and the handler. Its other
 * steps are unchanged, so Aether still checks the credentials, writes the audit log and counts the request.
 */
public final class Requests {
    /**
     * @param selection null if no local route matches
     * @param mayForward false if another node has already forwarded the request
     */
    private record Routing(Selection selection, boolean mayForward) {}

    private static final ScopedValue<Routing> ROUTING = ScopedValue.newInstance();
    private static final String HEALTH_CHECK = "/health/";
    private static final Object NO_LOCAL_ROUTE = new Object();

    public static void receive(AppHttpServerImpl server, RequestContext request, ResponseWriter response, String id) {
        String method = request.method().name();
        Selection selection = LocalRoutes.select(method, RequestPath.of(request));
        boolean isUndeclared = selection == null && listRemoteRoutes(server, server.routeTableRef.get(), method, request.path()).isEmpty();
        if (isUndeclared && Cors.isAllowedPreflight(request)) {
            Cors.answerPreflight(request, response);
        } else if (isUndeclared && method.equals("HEAD") && response instanceof NettyResponseWriter) {
            // Netty's codec for HTTP/1.1 remembers the original method, and leaves out the body.
            var get = new NettyRequestContext(id, HttpMethod.GET, request.path(), request.headers(), request.queryParams(), request.body());
            receive(server, get, response, id);
        } else if (response instanceof NettyResponseWriter writer && !server.normalizePath(request.path()).equals(HEALTH_CHECK)) {
            Object route = selection == null ? NO_LOCAL_ROUTE : List.of(method, selection.endpoint().template());
            Thread eventLoop = Thread.currentThread();
            Shedding.submit(route, request, writer, admitted -> {
                // A release may have replaced the handler while the request has waited.
                Selection current = Thread.currentThread() == eventLoop ? selection : LocalRoutes.select(method, RequestPath.of(request));
                handle(server, request, admitted, current, true);
            });
        } else {
            handle(server, request, response, selection, true);
        }
    }

    static void handle(AppHttpServerImpl server, RequestContext request, ResponseWriter response, Selection selection, boolean mayForward) {
        ScopedValue.where(ROUTING, new Routing(selection, mayForward))
            .run(() -> server.handleRequestInScope(request, response, request.requestId()));
    }

    public static SecurityPolicy findPolicy(AppHttpServerImpl server, String method, String path, RouteTable table) {
        Routing routing = ROUTING.get();
        if (routing.selection() != null) {
            return demandOwnKind(findLocalPolicy(server, routing.selection().endpoint()));
        }
        List<RouteInfo> remoteRoutes = routing.mayForward() ? listRemoteRoutes(server, table, method, path) : List.of();
        if (remoteRoutes.isEmpty()) {
            return server.globalSecurityPolicy();
        }
        // The stricter policy applies: Aether checks the shortest prefix, but an unrepaired receiver runs the longest.
        SecurityPolicy usual = server.resolveEffectivePolicy(method, path, table);
        SecurityPolicy longest = SecurityPolicy.fromString(remoteRoutes.getLast().security());
        return demandOwnKind(longest.strength() > usual.strength() ? longest : usual);
    }

    /** Never forwards a request that matches a local route, because another node could choose another handler. */
    public static void dispatch(
        AppHttpServerImpl server, RequestContext request, ResponseWriter response, RouteTable table, String method, String path, String id
    ) {
        Routing routing = ROUTING.get();
        if (routing.selection() == null) {
            var remoteOnly = new RouteTable(Set.of(), routing.mayForward() ? table.remoteRoutes() : List.of());
            server.dispatchToRoute(request, response, remoteOnly, method, path, id);
        } else {
            var key = HttpNodeRouteKey.httpNodeRouteKey(method, routing.selection().endpoint().info().pathPrefix(), server.selfNodeId);
            server.invokeLocalRouter(request, response, Errors.guard(routing.selection().handler()), key, id);
        }
    }

    /** Returns the slice and the method under which Aether counts the request. */
    public static Option<?> findMetrics(AppHttpServerImpl server, String method, String path) {
        return LocalRoutes.METRICS.computeIfAbsent(ROUTING.get().selection().endpoint().info(), server::toResolvedRoute);
    }

    /** A public route must also be in `public_routes`, because the SDK marks a route as public if routes.toml sets no policy. */
    private static SecurityPolicy findLocalPolicy(AppHttpServerImpl server, Endpoint endpoint) {
        LocalRouteInfo route = endpoint.info();
        boolean isDeclaredPublic = route.security() instanceof SecurityPolicy.Public;
        if (isDeclaredPublic && !PublicRoutes.contains(route.httpMethod(), endpoint.template())) {
            return server.globalSecurityPolicy();
        }
        return route.security();
    }

    /**
     * Replaces a policy that demands an API key or a token with AUTHENTICATED, for which each validator demands its own kind
     * of credential. Aether's validators admit everybody to a route that demands the other kind.
     */
    private static SecurityPolicy demandOwnKind(SecurityPolicy policy) {
        boolean namesKind = policy instanceof SecurityPolicy.ApiKeyRequired || policy instanceof SecurityPolicy.BearerTokenRequired;
        return namesKind ? SecurityPolicy.fromString("AUTHENTICATED") : policy;
    }

    /** Returns the routes that match a path and that only other nodes publish, shortest prefix first. */
    private static List<RouteInfo> listRemoteRoutes(AppHttpServerImpl server, RouteTable table, String method, String path) {
        String normalized = server.normalizePath(path);
        return table.remoteRoutes().stream()
            .filter(each -> each.httpMethod().equals(method) && normalized.startsWith(each.pathPrefix()))
            .toList();
    }
}
