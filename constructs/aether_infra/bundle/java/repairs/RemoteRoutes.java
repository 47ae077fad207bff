package repairs;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.http.AppHttpServerImpl;
import org.pragmatica.aether.http.HttpRoutePublisherImpl;
import org.pragmatica.aether.http.HttpRouteRegistry;
import org.pragmatica.aether.http.HttpRouteRegistry$1httpRouteRegistry;
import org.pragmatica.aether.http.HttpRouteRegistry.RouteInfo;
import org.pragmatica.aether.slice.kvstore.AetherKey.NodeRoutesKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.NodeRoutesValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.NodeRoutesValue.RouteEntry;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.ValuePut;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.ValueRemove;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.lang.Promise;

/** Lets a node forward requests for a slice that it lacks. Aether forgets all routes of a node when any of its slices stops. */
public final class RemoteRoutes {
    private static final Map<NodeRoutesKey, NodeRoutesValue> PUBLISHED = new ConcurrentHashMap<>();
    private static volatile AppHttpServerImpl server;

    public static List<RouteInfo> list(HttpRouteRegistry registry, AppHttpServerImpl caller) {
        server = caller;
        return registry.allRoutes();
    }

    /** Forwards a stopped slice's requests at once. Aether would rebuild its route table only after the stop has been written. */
    public static Promise<?> stopServing(HttpRoutePublisherImpl publisher, Artifact slice, List<?> routes) {
        if (server != null) {
            server.rebuildRouter();
        }
        return publisher.unpublishRoutesFromCluster(slice, routes);
    }

    public static KVCommand.Put publish(ValuePut change) {
        PUBLISHED.put((NodeRoutesKey) change.cause().key(), (NodeRoutesValue) change.cause().value());
        return change.cause();
    }

    public static KVCommand.Remove unpublish(ValueRemove change) {
        PUBLISHED.remove(change.cause().key());
        return change.cause();
    }

    public static TreeMap<String, RouteInfo> removeNode(
        HttpRouteRegistry$1httpRouteRegistry registry, TreeMap<String, RouteInfo> routes, NodeId node
    ) {
        TreeMap<String, RouteInfo> remaining = registry.removeNodeFromAllRoutes(routes, node);
        routes.forEach((prefix, route) -> {
            if (isPublished(node, route)) {
                remaining.put(prefix, route);
            }
        });
        remaining.replaceAll((_, route) -> updatePolicy(route));
        return remaining;
    }

    /** Replaces a policy that no slice publishes any more. Aether keeps a route's first policy, even after a release. */
    private static RouteInfo updatePolicy(RouteInfo route) {
        String policy = route.security();
        for (NodeRoutesValue slice : PUBLISHED.values()) {
            RouteEntry entry = find(slice, route);
            if (entry == null) {
                continue;
            }
            if (entry.security().equals(route.security())) {
                return route;
            }
            policy = entry.security();
        }
        return new RouteInfo(route.httpMethod(), route.pathPrefix(), route.nodes(), policy);
    }

    private static boolean isPublished(NodeId node, RouteInfo route) {
        return PUBLISHED.entrySet().stream().anyMatch(slice -> slice.getKey().nodeId().equals(node) && find(slice.getValue(), route) != null);
    }

    /** Returns the first entry of a slice for a route, or null if it has none. */
    private static RouteEntry find(NodeRoutesValue slice, RouteInfo route) {
        for (RouteEntry each : slice.routes()) {
            if (each.httpMethod().equals(route.httpMethod()) && each.pathPrefix().equals(route.pathPrefix())) {
                return each;
            }
        }
        return null;
    }
}
