import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.Callable;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager;
import org.pragmatica.aether.slice.blueprint.*;
import org.pragmatica.aether.slice.kvstore.AetherKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.*;
import org.pragmatica.aether.slice.kvstore.AetherValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.*;
import org.pragmatica.cluster.node.ClusterNode;
import org.pragmatica.cluster.state.kvstore.*;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.*;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.leader.LeaderNotification.LeaderChange;
import org.pragmatica.consensus.topology.TopologyManager;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.messaging.MessageRouter;

/**
 * Consensus repeats the target of a deleted blueprint: twice while the next version runs, and once when none does.
 * Each figure is the major version of the slice's target at that point, or 0 if it has none.
 */
@SuppressWarnings({"rawtypes", "unchecked"})
final class RepeatedTarget implements Callable<Map<String, Number>> {
    private static final NodeId NODE = new NodeId("node-0");
    private static final SliceTargetKey SLICE = new SliceTargetKey(artifact("store", 1).base());

    private final Queue<KVCommand> pending = new ArrayDeque<>();
    private final MessageRouter.MutableRouter router = MessageRouter.mutable();
    private final KVStore<AetherKey, AetherValue> state = new KVStore<>(router, null, null);

    public Map<String, Number> call() {
        startLeader();
        commit(deploy(1));
        var repeated = new KVCommand.Put(SLICE, state.get(SLICE).unwrap());
        commit(delete(1));
        commit(deploy(2));
        commit(repeated, repeated);
        int afterRelease = readVersion();

        commit(delete(2));
        commit(repeated);
        int afterDeletion = readVersion();

        commit(deploy(3));
        return Map.of("after_release", afterRelease, "after_deletion", afterDeletion, "next_release", readVersion());
    }

    private void startLeader() {
        var cluster = Lab.fake(ClusterNode.class, Map.of("apply", arguments -> submit((List) arguments[0])));
        var topology = Lab.fake(TopologyManager.class, Map.of("topology", _ -> List.of(NODE), "isPassive", _ -> false));
        var leader = ClusterDeploymentManager.clusterDeploymentManager(
            NODE, cluster, state, router, List.of(NODE), topology, ClusterDeploymentManager.DeploymentAtomicity.ALL_OR_NOTHING, 3, null);
        router.addRoute(ValuePut.class, (ValuePut put) -> {
            switch (put.cause().key()) {
                case AppBlueprintKey _ -> leader.onAppBlueprintPut(put);
                case SliceTargetKey _ -> leader.onSliceTargetPut(put);
                default -> { }
            }
        });
        router.addRoute(ValueRemove.class, (ValueRemove removal) -> {
            switch (removal.cause().key()) {
                case AppBlueprintKey _ -> leader.onAppBlueprintRemove(removal);
                case SliceTargetKey _ -> leader.onSliceTargetRemove(removal);
                default -> { }
            }
        });
        leader.onLeaderChange(new LeaderChange(Option.some(NODE), true));
    }

    private synchronized Promise<List<Object>> submit(List<KVCommand> commands) {
        pending.addAll(commands);
        return Promise.success(List.of());
    }

    /** Applies some commands, and then those that the leader submits, until it submits no more. */
    private synchronized void commit(KVCommand... commands) {
        submit(List.of(commands));
        while (!pending.isEmpty()) {
            state.process(pending.remove());
        }
    }

    private int readVersion() {
        return state.get(SLICE).map(target -> ((SliceTargetValue) target).currentVersion().major()).or(0);
    }

    private static KVCommand deploy(int version) {
        var id = new BlueprintId(artifact("shop", version));
        var slice = ResolvedSlice.resolvedSlice(artifact("store", version), 3, false).unwrap();
        return new KVCommand.Put(new AppBlueprintKey(id), new AppBlueprintValue(ExpandedBlueprint.expandedBlueprint(id, List.of(slice))));
    }

    private static KVCommand delete(int version) {
        return new KVCommand.Remove(new AppBlueprintKey(new BlueprintId(artifact("shop", version))));
    }

    private static Artifact artifact(String name, int version) {
        return Artifact.artifact("com.example:" + name + ":" + version + ".0.0").unwrap();
    }
}
