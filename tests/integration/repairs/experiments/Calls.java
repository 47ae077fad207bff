import static org.pragmatica.lang.io.TimeSpan.timeSpan;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.endpoint.EndpointRegistry;
import org.pragmatica.aether.invoke.*;
import org.pragmatica.aether.metrics.invocation.InvocationMetricsCollector;
import org.pragmatica.aether.node.NodeCodecs;
import org.pragmatica.aether.slice.*;
import org.pragmatica.aether.slice.kvstore.AetherKey.EndpointKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.EndpointValue;
import org.pragmatica.aether.update.DeploymentManager;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.net.NodeInfo;
import org.pragmatica.consensus.net.quic.QuicClusterNetwork;
import org.pragmatica.consensus.topology.TopologyManager;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.type.TypeToken;
import org.pragmatica.serialization.FrameworkCodecs;

/** Calls a slice through the invoker of one node, whose peers are listed but do not respond. */
final class Calls implements Callable<Map<String, Number>> {
    private static final int CALLS = 30;
    private static final int TIMEOUT_MILLIS = 2000;
    private static final Artifact SLICE = Artifact.artifact("com.example:store:1.0.0").unwrap();
    private static final MethodName METHOD = new MethodName("find");
    /** A request needs a codec, and a class from the slice's class loader. NodeId has both. */
    private static final TypeToken<NodeId> TYPE = TypeToken.typeToken(NodeId.class);

    private final int size = Integer.getInteger("nodes", 3);
    private final NodeId self = new NodeId("node-0");
    private final EndpointRegistry registry = EndpointRegistry.endpointRegistry();
    private final InvocationMetricsCollector metrics = InvocationMetricsCollector.invocationMetricsCollector();
    private final InvocationHandler handler;
    private final SliceInvoker invoker;

    Calls() {
        var topology = Lab.fake(TopologyManager.class, Map.of("self", _ -> NodeInfo.nodeInfo(self, null), "clusterSize", _ -> size));
        var network = new QuicClusterNetwork(topology, null, null, null, null, null);
        var deployments = Lab.fake(DeploymentManager.class, Map.of("activeRouting", _ -> Option.none()));
        handler = InvocationHandler.invocationHandler(self, network, metrics, timeSpan(TIMEOUT_MILLIS).millis());
        invoker = SliceInvoker.sliceInvoker(
            self, network, registry, handler, null, null, TIMEOUT_MILLIS, 60_000, deployments, ObservabilityInterceptor.noOp());
    }

    public Map<String, Number> call() throws InterruptedException {
        Slice slice = () -> List.of(new SliceMethod<>(METHOD, Calls::respond, TYPE, TYPE));
        var codec = NodeCodecs.nodeCodecs(FrameworkCodecs.frameworkCodecs());
        handler.registerSlice(SLICE, DefaultSliceBridge.defaultSliceBridge(SLICE, slice, codec));
        for (int node = 0; node < size; node++) {
            registry.registerEndpoint(new EndpointKey(SLICE, METHOD, node), new EndpointValue(new NodeId("node-" + node)));
        }
        var figures = new TreeMap<String, Number>(Map.of("calls", CALLS));
        figures.put("failed", countFailures("quick"));
        figures.put("slow_timed_out", countFailures("slow"));
        figures.put("counted_successes", metrics.snapshot().stream().mapToLong(each -> each.metrics().successCount()).sum());
        figures.put("counted_failures", metrics.snapshot().stream().mapToLong(each -> each.metrics().failureCount()).sum());

        for (int node = 0; node < size; node++) {
            registry.unregisterEndpoint(new EndpointKey(SLICE, METHOD, node));
        }
        handler.unregisterSlice(SLICE);
        Thread.sleep(1000L * Integer.getInteger("late_seconds", 0));
        figures.put("failed_after_stop", countFailures("quick"));
        return figures;
    }

    private static Promise<NodeId> respond(NodeId request) {
        if (request.id().equals("slow")) {
            Promise.promise().await(timeSpan(2 * TIMEOUT_MILLIS).millis()); // It blocks, as a JDBC query does.
        }
        return Promise.success(request);
    }

    private long countFailures(String kind) {
        var calls = Stream.generate(() -> invoker.invoke(SLICE, METHOD, new NodeId(kind), TYPE)).limit(CALLS).toList();
        return calls.stream().filter(call -> call.await(timeSpan(30).seconds()).isFailure()).count();
    }
}
