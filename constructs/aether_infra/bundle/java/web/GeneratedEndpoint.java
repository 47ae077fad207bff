package repairs.web;

import java.util.ArrayList;
import java.util.List;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.adapter.SliceRouter$1sliceRouter;
import org.pragmatica.aether.http.adapter.impl.SliceRequestContext;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.http.routing.Route;
import org.pragmatica.lang.Promise;

/** A route of routes.toml. The generated code knows its path only up to the first parameter. */
record GeneratedEndpoint(LocalRouteInfo info, List<String> template, Route<?> route, SliceRouter$1sliceRouter router) implements Endpoint {
    /** As in Aether, a parameter always takes a whole segment: the handler of "/files/{name}.json" gets "a.json". */
    static List<String> parseTemplate(String prefix, String path) {
        List<String> template = RequestPath.split(prefix);
        String rest = path.contains("{") ? path.substring(path.indexOf('{')) : "";
        for (String segment : RequestPath.split(rest)) {
            if (!segment.contains("{")) {
                template.add(segment);
            }
            for (int at = segment.indexOf('{'); at >= 0; at = segment.indexOf('{', at + 1)) {
                template.add(PARAMETER);
            }
        }
        return template;
    }

    @Override
    public boolean matches(RequestPath path) {
        List<String> segments = path.segments();
        if (segments.size() != template.size()) {
            return false;
        }
        for (int i = 0; i < segments.size(); i++) {
            if (!template.get(i).equals(PARAMETER) && !template.get(i).equals(segments.get(i))) {
                return false;
            }
        }
        return true;
    }

    /** Requires the exact spelling of the prefix, because "//admin/users" would bypass a load balancer's rule for "/admin/*". */
    @Override
    public Selection select(RequestPath path) {
        return path.isAtOrBelow(info.pathPrefix()) ? new Selection(this, request -> handle(request, path)) : null;
    }

    private Promise<HttpResponseData> handle(HttpRequestContext request, RequestPath path) {
        var parameters = new ArrayList<String>();
        for (int i = 0; i < template.size(); i++) {
            if (template.get(i).equals(PARAMETER)) {
                parameters.add(path.segments().get(i));
            }
        }
        var context = SliceRequestContext.sliceRequestContext(request, route, router.jsonMapper());
        context.pathParamsSupplier = () -> parameters;
        return router.invokeHandler(route, context)
            .map(result -> router.resultToResponse(result, route.contentType(), request))
            .recover(cause -> router.errorToResponse(cause, request));
    }
}
