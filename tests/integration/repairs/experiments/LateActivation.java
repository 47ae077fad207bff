import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager;
import org.pragmatica.aether.invoke.InvocationHandler;
import org.pragmatica.aether.slice.*;
import org.pragmatica.aether.slice.SliceStore.LoadedSlice;
import org.pragmatica.aether.slice.kvstore.AetherKey.*;
import org.pragmatica.aether.slice.kvstore.AetherValue.*;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.*;
import org.pragmatica.consensus.topology.QuorumStateNotification;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;

/**
 * During the start of a blueprint, the write that activates an instance arrives after the one that unloads it. Once the
 * instance runs, consensus repeats the write that it is activating.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
final class LateActivation implements Callable<Map<String, Number>> {
    private static final Artifact SLICE = SingleLeader.artifact("store", 1);
    private static final NodeArtifactKey INSTANCE = NodeArtifactKey.nodeArtifactKey(SingleLeader.NODE, SLICE);

    private final SingleLeader leader = new SingleLeader();
    private final AtomicReference<List<LoadedSlice>> loaded = new AtomicReference<>(List.of());
    private final AtomicReference<Object> bridge = new AtomicReference<>();

    public Map<String, Number> call() throws Exception {
        startNode();
        leader.state.process(SingleLeader.deploy(1));
        require(() -> leader.commitUntil(write(SliceState.ACTIVATE)::equals) != null);
        leader.commit(write(SliceState.UNLOAD));
        require(() -> commitAndRead() == null);

        leader.commit(write(SliceState.ACTIVATE));
        require(() -> commitAndRead() == SliceState.ACTIVE || !hasBlueprint());
        if (!hasBlueprint()) {
            return Map.of("blueprints", 0);
        }

        Thread.sleep(500); // for the last writes of the activation
        leader.commit();
        leader.commit(write(SliceState.ACTIVATING));
        return Map.of("blueprints", 1, "active_instances", Lab.waitFor(3, () -> commitAndRead() == SliceState.ACTIVE) ? 1 : 0);
    }

    private void startNode() {
        var handler = Lab.fake(InvocationHandler.class, Map.of(
            "registerSlice", arguments -> bridge.getAndSet(arguments[1]),
            "unregisterSlice", _ -> bridge.getAndSet(null),
            "localSlice", _ -> Option.option(bridge.get())));
        var node = NodeDeploymentManager.nodeDeploymentManager(
            SingleLeader.NODE, leader.router, createStore(), leader.cluster, leader.state, handler);
        leader.router.addRoute(ValuePut.class, (ValuePut put) -> {
            if (put.cause().key().equals(INSTANCE)) {
                node.onNodeArtifactPut(put);
            }
        });
        node.onQuorumStateChange(QuorumStateNotification.established());
        leader.commit();
    }

    private SliceStore createStore() {
        Slice code = List::of;
        var slice = Lab.fake(LoadedSlice.class, Map.of("artifact", _ -> SLICE, "slice", _ -> code));
        return Lab.fake(SliceStore.class, Map.of(
            "loaded", _ -> loaded.get(),
            "activateSlice", _ -> Promise.success(slice),
            "loadSlice", _ -> {
                loaded.set(List.of(slice));
                return Promise.success(slice);
            },
            "unloadSlice", _ -> {
                loaded.set(List.of());
                return Promise.unitPromise();
            }));
    }

    /** The state of the instance after the pending writes, or null if it has no entry. */
    private SliceState commitAndRead() {
        leader.commit();
        return leader.state.get(INSTANCE).map(value -> ((NodeArtifactValue) value).state()).or((SliceState) null);
    }

    private boolean hasBlueprint() {
        return leader.state.get(SingleLeader.blueprint(1)).isPresent();
    }

    private static KVCommand write(SliceState state) {
        return new KVCommand.Put(INSTANCE, NodeArtifactValue.nodeArtifactValue(state));
    }

    private static void require(BooleanSupplier condition) throws InterruptedException {
        if (!Lab.waitFor(30, condition)) {
            throw new IllegalStateException("the instance has not reached the expected state");
        }
    }
}
