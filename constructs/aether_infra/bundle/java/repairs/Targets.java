package repairs;

import java.util.List;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.Blueprint;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.ClusterDeploymentState.Active;
import org.pragmatica.aether.slice.blueprint.BlueprintId;
import org.pragmatica.aether.slice.kvstore.AetherKey.AppBlueprintKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceTargetKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.SliceTargetValue;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.lang.Option;

/**
 * Undoes the write of a slice's target (its version and number of instances) that arrives after its blueprint was deleted.
 *
 * <p>On busy nodes, consensus can repeat such a write half a minute later. The leader would replace the new version with the
 * old one, and then ignore every other blueprint for that slice, because the deleted blueprint still owns the slice.
 */
public final class Targets {
    public static void change(Active leader, SliceTargetKey key, SliceTargetValue target) {
        if (isDeleted(leader, target.owningBlueprint())) {
            leader.submitBatch(List.of(restore(leader, key)));
        } else {
            Versions.changeTarget(leader, key, target);
        }
    }

    /** Returns the write that sets a slice's target to a version that the leader still runs, or else removes the target. */
    static KVCommand restore(Active leader, SliceTargetKey key) {
        for (Blueprint slice : leader.blueprints().values()) {
            if (key.artifactBase().matches(slice.artifact()) && !isDeleted(leader, slice.owner())) {
                return new KVCommand.Put(key, SliceTargetValue.sliceTargetValue(
                    slice.artifact().version(), slice.instances(), slice.minInstances(), slice.owner()));
            }
        }
        return new KVCommand.Remove(key);
    }

    static boolean isDeleted(Active leader, Option<BlueprintId> owner) {
        return !owner.isEmpty() && leader.kvStore().get(new AppBlueprintKey(owner.unwrap())).isEmpty();
    }
}
