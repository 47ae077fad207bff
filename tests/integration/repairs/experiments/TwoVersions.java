import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import org.pragmatica.aether.slice.SliceState;
import org.pragmatica.aether.slice.kvstore.AetherKey.*;
import org.pragmatica.aether.slice.kvstore.AetherValue.*;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.lang.Option;

/** Releases on Aether's leader. Each figure has the major versions that run, and then that of the target, as digits. */
@SuppressWarnings({"rawtypes", "unchecked"})
final class TwoVersions implements Callable<Map<String, Number>> {
    private final SingleLeader leader = new SingleLeader(3);
    private final Map<String, Number> figures = new HashMap<>();

    public Map<String, Number> call() {
        leader.commit(new KVCommand.Put(
            NodeLifecycleKey.nodeLifecycleKey(SingleLeader.NODE), NodeLifecycleValue.nodeLifecycleValue(NodeLifecycleState.ON_DUTY)));
        leader.commit(SingleLeader.deploy(1));
        observe("first");

        release(2);
        observe("both");
        leader.commit(delete(1));
        observe("released");

        leader.commit(SingleLeader.deploy(1));
        observe("repeated_blueprint");
        leader.commit(delete(1));

        release(3);
        leader.commit(new KVCommand.Put(instance(3), new NodeArtifactValue(SliceState.FAILED, Option.some("broken"), true, 0, java.util.List.of())));
        observe("failed");

        release(4);
        observe("");
        leader.setLeader(false);
        leader.commit(delete(4));
        leader.setLeader(true);
        leader.commit();
        observe("deleted_without_leader");
        return figures;
    }

    private void release(int version) {
        String announcement = "replacing " + SingleLeader.artifact("shop", version).asString();
        var key = ConfigKey.forKey("aether-infra.applied");
        leader.commit(new KVCommand.Put(key, ConfigValue.configValue("aether-infra.applied", announcement)), SingleLeader.deploy(version));
    }

    /** Carries out the leader's commands as a node would. */
    private void observe(String name) {
        int digits = 0;
        for (int version = 1; version <= 4; version++) {
            var state = leader.state.get(instance(version)).map(value -> ((NodeArtifactValue) value).state()).or((SliceState) null);
            if (state == SliceState.UNLOAD) {
                leader.commit(new KVCommand.Remove(instance(version)));
            } else if (state != null) {
                leader.commit(new KVCommand.Put(instance(version), NodeArtifactValue.nodeArtifactValue(SliceState.ACTIVE)));
                digits = 10 * digits + version;
            }
        }
        var target = leader.state.get(new SliceTargetKey(SingleLeader.artifact("store", 1).base()));
        if (!name.isEmpty()) {
            figures.put(name, 10 * digits + target.map(each -> ((SliceTargetValue) each).currentVersion().major()).or(0));
        }
    }

    private static NodeArtifactKey instance(int version) {
        return NodeArtifactKey.nodeArtifactKey(SingleLeader.NODE, SingleLeader.artifact("store", version));
    }

    private static KVCommand delete(int version) {
        return new KVCommand.Remove(SingleLeader.blueprint(version));
    }
}
