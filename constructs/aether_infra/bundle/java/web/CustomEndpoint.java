package repairs.web;

import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.adapter.SliceRouter$1sliceRouter;
import org.pragmatica.http.routing.Route;

/**
 * A route of a hand-written router. The route matches every path below its prefix, and the router chooses the handler.
 *
 * @param siblings all routes of that router with the same method
 */
record CustomEndpoint(LocalRouteInfo info, List<String> template, Route<?> route, SliceRouter router, List<CustomEndpoint> siblings)
    implements Endpoint {

    @Override
    public boolean matches(RequestPath path) {
        return path.isAtOrBelow(info.pathPrefix());
    }

    @Override
    public Selection select(RequestPath path) {
        Endpoint strictest = listPossibleRoutes(path).max(Comparator.comparing(Endpoint::strictness)).orElse(this);
        return new Selection(strictest, router);
    }

    /** Lists the routes that may run. Aether's router names its choice. In other routers, an ambiguous path may run any route. */
    private Stream<CustomEndpoint> listPossibleRoutes(RequestPath path) {
        if (router instanceof SliceRouter$1sliceRouter standard) {
            Route<?> chosen = standard.requestRouter().findRoute(route.method(), path.text()).or(route);
            return siblings.stream().filter(each -> each.route.path().equals(chosen.path()) && each.route.spacers().equals(chosen.spacers()));
        }
        return path.isAmbiguous() ? siblings.stream().filter(each -> each.strictness() > strictness()) : Stream.empty();
    }
}
