import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import org.pragmatica.aether.http.HttpRouteRegistry;
import org.pragmatica.aether.slice.kvstore.AetherKey.NodeRoutesKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.NodeRoutesValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.NodeRoutesValue.RouteEntry;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.*;
import org.pragmatica.lang.Option;

/** The old version of a slice stops on a node. Each figure is 1 if other nodes can still forward that route. */
final class StoppedRoutes implements Callable<Map<String, Number>> {
    private final HttpRouteRegistry registry = HttpRouteRegistry.httpRouteRegistry();

    public Map<String, Number> call() {
        publish(1, "ROLE:admin", "/kept/", "/dropped/");
        publish(2, "AUTHENTICATED", "/kept/");
        registry.onNodeRoutesRemove(new ValueRemove<>(new KVCommand.Remove<>(key(1)), Option.none()));
        return Map.of("kept", count("/kept/", "AUTHENTICATED"), "dropped", count("/dropped/", "ROLE:admin"));
    }

    private void publish(int version, String policy, String... paths) {
        var routes = List.of(paths).stream().map(path -> RouteEntry.activeRoute("GET", path, "get", policy)).toList();
        registry.onNodeRoutesPut(new ValuePut<>(new KVCommand.Put<>(key(version), new NodeRoutesValue(routes)), Option.none()));
    }

    private int count(String path, String policy) {
        return registry.findRoute("GET", path).filter(route -> route.security().equals(policy)).isPresent() ? 1 : 0;
    }

    private static NodeRoutesKey key(int version) {
        return NodeRoutesKey.nodeRoutesKey(SingleLeader.NODE, SingleLeader.artifact("store", version));
    }
}
