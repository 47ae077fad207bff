import java.util.ArrayDeque;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.function.Predicate;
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

/** Aether's deployment leader and its state, in a cluster of one node. The experiment decides the order of the writes. */
@SuppressWarnings({"rawtypes", "unchecked"})
final class SingleLeader {
    static final NodeId NODE = new NodeId("node-0");

    final MessageRouter.MutableRouter router = MessageRouter.mutable();
    final KVStore<AetherKey, AetherValue> state = new KVStore<>(router, null, null);
    final ClusterNode cluster = Lab.fake(ClusterNode.class, Map.of("apply", arguments -> submit((List) arguments[0])));
    private final Queue<KVCommand> pending = new ArrayDeque<>();
    private final ClusterDeploymentManager leader;

    SingleLeader() {
        this(1);
    }

    /** The other nodes of a larger cluster are down. */
    SingleLeader(int size) {
        var topology = Lab.fake(TopologyManager.class, Map.of("topology", _ -> List.of(NODE), "isPassive", _ -> false, "clusterSize", _ -> size));
        leader = ClusterDeploymentManager.clusterDeploymentManager(
            NODE, cluster, state, router, List.of(NODE), topology, ClusterDeploymentManager.DeploymentAtomicity.ALL_OR_NOTHING, 3, null);
        router.addRoute(ValuePut.class, (ValuePut put) -> {
            switch (put.cause().key()) {
                case AppBlueprintKey _ -> leader.onAppBlueprintPut(put);
                case SliceTargetKey _ -> leader.onSliceTargetPut(put);
                case NodeArtifactKey _ -> leader.onNodeArtifactPut(put);
                default -> { }
            }
        });
        router.addRoute(ValueRemove.class, (ValueRemove removal) -> {
            switch (removal.cause().key()) {
                case AppBlueprintKey _ -> leader.onAppBlueprintRemove(removal);
                case SliceTargetKey _ -> leader.onSliceTargetRemove(removal);
                case NodeArtifactKey _ -> leader.onNodeArtifactRemove(removal);
                default -> { }
            }
        });
        setLeader(true);
    }

    void setLeader(boolean isLeader) {
        leader.onLeaderChange(new LeaderChange(isLeader ? Option.some(NODE) : Option.none(), isLeader));
    }

    private synchronized Promise<List<Object>> submit(List<KVCommand> commands) {
        pending.addAll(commands);
        return Promise.success(List.of());
    }

    /** Applies some commands, and then those that Aether submits, until it submits no more. */
    void commit(KVCommand... commands) {
        submit(List.of(commands));
        commitUntil(_ -> false);
    }

    /** Applies Aether's commands up to one that matches, which it returns instead. Returns null if none does. */
    synchronized KVCommand commitUntil(Predicate<KVCommand> isDelayed) {
        while (!pending.isEmpty()) {
            KVCommand next = pending.remove();
            if (isDelayed.test(next)) {
                return next;
            }
            state.process(next);
        }
        return null;
    }

    static KVCommand deploy(int version) {
        var slice = ResolvedSlice.resolvedSlice(artifact("store", version), 3, false).unwrap();
        var key = blueprint(version);
        return new KVCommand.Put(key, new AppBlueprintValue(ExpandedBlueprint.expandedBlueprint(key.blueprintId(), List.of(slice))));
    }

    static AppBlueprintKey blueprint(int version) {
        return new AppBlueprintKey(new BlueprintId(artifact("shop", version)));
    }

    static Artifact artifact(String name, int version) {
        return Artifact.artifact("com.example:" + name + ":" + version + ".0.0").unwrap();
    }
}
