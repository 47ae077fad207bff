package repairs.web;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Collectors;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.HttpRoutePublisherImpl;
import org.pragmatica.aether.http.adapter.ErrorMapper;
import org.pragmatica.aether.http.adapter.SliceRouter;
import org.pragmatica.aether.http.adapter.SliceRouterFactory;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import repairs.web.Endpoint.Selection;

/** The routes of all slices that run on this node, including both versions during a release. */
public final class LocalRoutes {
    private static final Comparator<Endpoint> PRECEDENCE =
        Comparator.comparing(Endpoint::rank).thenComparing(Endpoint::strictness).reversed();

    /** The routes of each slice, in the order in which the slices were published. */
    private static final SequencedMap<Object, List<? extends Endpoint>> SLICES = new LinkedHashMap<>();
    /** The routes for each HTTP method, highest precedence first. */
    private static volatile Map<String, List<Endpoint>> endpoints = Map.of();
    /** The slice and the method of each route that has had a request. Aether would parse them from text each time. */
    static final Map<LocalRouteInfo, Option<?>> METRICS = new ConcurrentHashMap<>();

    public static Promise<?> publish(HttpRoutePublisherImpl publisher, Artifact artifact, SliceRouterFactory<?> factory, Object slice) {
        Promise<?> published = publisher.publishViaSliceRouterFactory(artifact, factory, slice);
        synchronized (SLICES) {
            // The slice may have been stopped meanwhile.
            if (publisher.sliceRouters.get(artifact) instanceof SliceRouter router) {
                add(artifact, Endpoints.of(artifact.asString(), factory, router));
            }
        }
        return published;
    }

    static void add(Object artifact, List<? extends Endpoint> routes) {
        SLICES.putLast(artifact, routes);
        sort();
    }

    /** Replaces each `Map.remove` with which Aether unpublishes a stopping slice, and also removes the slice's routes here. */
    public static Object unpublish(Map<?, ?> map, Object artifact) {
        synchronized (SLICES) {
            if (SLICES.remove(artifact) != null) {
                sort();
            }
            return map.remove(artifact);
        }
    }

    /** Returns null if no route matches. */
    static Selection select(String method, RequestPath path) {
        for (Endpoint each : endpoints.getOrDefault(method, List.of())) {
            if (each.matches(path)) {
                return each.select(path);
            }
        }
        return null;
    }

    /** Returns null unless the slice with this class loader has a generated router. */
    static ErrorMapper findErrorMapper(ClassLoader slice) {
        for (List<Endpoint> ofMethod : endpoints.values()) {
            for (Endpoint each : ofMethod) {
                if (each instanceof GeneratedEndpoint generated && generated.router().errorMapper().getClass().getClassLoader() == slice) {
                    return generated.router().errorMapper();
                }
            }
        }
        return null;
    }

    /** The sort is stable, so the newer of two equal routes wins. A slice that an earlier release has left gets no requests. */
    private static void sort() {
        var all = new ArrayList<Endpoint>();
        SLICES.sequencedValues().reversed().forEach(all::addAll);
        all.sort(PRECEDENCE);
        endpoints = all.stream().collect(Collectors.groupingBy(each -> each.info().httpMethod()));
        METRICS.clear();
    }
}
