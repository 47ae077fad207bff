package repairs.web;

import java.io.IOException;
import java.io.InputStream;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.RouteMetadataExtractorImpl;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.adapter.SliceRouter$1sliceRouter;
import org.pragmatica.aether.http.adapter.SliceRouterFactory;
import org.pragmatica.http.routing.Route;
import org.pragmatica.http.routing.RouteSource;
import repairs.Loaders;

/** Finds the endpoints of a slice. */
final class Endpoints {
    static List<? extends Endpoint> of(String artifact, SliceRouterFactory<?> factory, SliceRouter router) {
        if (!(factory instanceof RouteSource source)) {
            return List.of();
        }
        List<Route<?>> announced = source.routes().toList();
        Map<String, String> paths = readGeneratedPaths(factory);
        if (router instanceof SliceRouter$1sliceRouter standard && announced.stream().allMatch(each -> paths.containsKey(each.name()))) {
            return listGenerated(artifact, paths, standard);
        }
        return listCustom(artifact, announced, router);
    }

    /** Reads the routes from the router, because the factory's routes belong to no instance of the slice, and have no handler. */
    private static List<GeneratedEndpoint> listGenerated(String artifact, Map<String, String> paths, SliceRouter$1sliceRouter router) {
        var endpoints = new ArrayList<GeneratedEndpoint>();
        for (Map<String, List<Route<?>>> byPrefix : router.requestRouter().routes.values()) {
            for (Route<?> route : byPrefix.values().stream().flatMap(List::stream).toList()) {
                LocalRouteInfo info = describe(route, artifact);
                List<String> template = GeneratedEndpoint.parseTemplate(info.pathPrefix(), paths.get(route.name()));
                endpoints.add(new GeneratedEndpoint(info, template, route, router));
            }
        }
        return endpoints;
    }

    private static List<CustomEndpoint> listCustom(String artifact, List<Route<?>> announced, SliceRouter router) {
        var endpoints = new ArrayList<CustomEndpoint>();
        Map<String, List<CustomEndpoint>> byMethod = new HashMap<>();
        for (Route<?> route : announced) {
            LocalRouteInfo info = describe(route, artifact);
            List<CustomEndpoint> siblings = byMethod.computeIfAbsent(info.httpMethod(), _ -> new ArrayList<>());
            siblings.add(new CustomEndpoint(info, RequestPath.split(info.pathPrefix()), route, router, siblings));
            endpoints.add(siblings.getLast());
        }
        return endpoints;
    }

    private static LocalRouteInfo describe(Route<?> route, String artifact) {
        return LocalRouteInfo.localRouteInfo(new RouteMetadataExtractorImpl().toDefinition(route, artifact));
    }

    /** Returns each handler's full path from the slice's manifest. The map is empty unless the SDK has generated the router. */
    private static Map<String, String> readGeneratedPaths(SliceRouterFactory<?> factory) {
        var manifest = new Properties();
        String name = "META-INF/slice/" + factory.sliceType().getSimpleName() + ".manifest";
        try (InputStream file = Loaders.readUncached(factory.getClass().getClassLoader(), name)) {
            if (file != null) {
                manifest.load(file);
            }
        } catch (IOException error) {
            // The router is then treated as hand-written, so a request still gets the policy of the route that runs.
            SliceRouter.log.error("Cannot read " + name + ", so its routes match only by their prefixes", error);
            return Map.of();
        }
        Map<String, String> paths = new HashMap<>();
        if (List.of(manifest.getProperty("impl.classes", "").split(",")).contains(factory.getClass().getName())) {
            for (int i = 0; manifest.containsKey("route." + i + ".path"); i++) {
                paths.put(manifest.getProperty("route." + i + ".handler"), manifest.getProperty("route." + i + ".path"));
            }
        }
        return paths;
    }
}
