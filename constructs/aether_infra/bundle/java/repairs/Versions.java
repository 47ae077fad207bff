package repairs;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.Blueprint;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.ClusterDeploymentState;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.ClusterDeploymentState.Active;
import org.pragmatica.aether.slice.blueprint.BlueprintId;
import org.pragmatica.aether.slice.blueprint.ExpandedBlueprint;
import org.pragmatica.aether.slice.blueprint.ResolvedSlice;
import org.pragmatica.aether.slice.kvstore.AetherKey.AppBlueprintKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.ConfigKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceTargetKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.AppBlueprintValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.ConfigValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.SliceTargetValue;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStoreNotification.ValueRemove;
import org.pragmatica.lang.Option;

/**
 * Lets two versions of an application run side by side. A slice runs for as long as any blueprint lists it.
 *
 * <p>Aether keeps one target (a version and a number of instances) for all versions of a slice. Aether stops the old version
 * as soon as that target changes, and stops every version when a blueprint is deleted or fails.
 */
public final class Versions {
    private static final ScopedValue<Boolean> MAY_OVERLAP = ScopedValue.newInstance();

    public static void apply(Active leader, AppBlueprintKey key, AppBlueprintValue value) {
        ScopedValue.where(MAY_OVERLAP, isAnnounced(leader, key.blueprintId())).run(() -> leader.handleAppBlueprintChange(key, value));
    }

    /** Whether a new blueprint may run a slice that another blueprint owns. If not, Aether ignores the new blueprint. */
    public static boolean mayShare(BlueprintId owner, Object applied) {
        return owner.equals(applied) || MAY_OVERLAP.get() && owner.artifact().base().matches(((BlueprintId) applied).artifact());
    }

    /** Whether a version is being released or is the current one. A repeated write of a deleted blueprint must not restart it. */
    private static boolean isAnnounced(Active leader, BlueprintId id) {
        String name = id.artifact().asString();
        return leader.topologyManager().clusterSize() == 1
            || readKey(leader, protocol.Protocol.KEY_APPLIED).concat(" ").startsWith("replacing " + name + " ")
            || readKey(leader, protocol.Protocol.KEY_DESIRED).contains(";current ".concat(name).concat(" "));
    }

    private static String readKey(Active leader, String name) {
        Option<?> stored = leader.kvStore().get(ConfigKey.forKey(name));
        return stored.isEmpty() ? "" : ((ConfigValue) stored.unwrap()).value();
    }

    /** Keeps the other version running by simulating a rolling update of Aether's own, during which Aether stops no version. */
    static void changeTarget(Active leader, SliceTargetKey key, SliceTargetValue target) {
        boolean keepsOthers = hasOtherOwner(leader, key, target.owningBlueprint()) && leader.activeRoutings().add(key.artifactBase());
        try {
            leader.handleSliceTargetChange(key, target);
        } finally {
            if (keepsOthers) {
                leader.activeRoutings().remove(key.artifactBase());
            }
        }
    }

    private static boolean hasOtherOwner(Active leader, SliceTargetKey key, Option<BlueprintId> owner) {
        for (Blueprint slice : leader.blueprints().values()) {
            if (key.artifactBase().matches(slice.artifact()) && !slice.owner().isEmpty() && !slice.owner().equals(owner)) {
                return !owner.isEmpty();
            }
        }
        return false;
    }

    public static void delete(Active leader, AppBlueprintKey key) {
        leader.inFlightBlueprints().remove(key.blueprintId());
        release(leader, owner -> owner.equals(Option.some(key.blueprintId())));
        leader.handleAppBlueprintRemoval(key);
    }

    /** Stops the slices of deleted blueprints, and restores missing targets. A leader that died may have missed those changes. */
    public static void removeOrphans(Active leader) {
        release(leader, owner -> Targets.isDeleted(leader, owner));
        for (Blueprint slice : leader.blueprints().values()) {
            var key = new SliceTargetKey(slice.artifact().base());
            if (!slice.owner().isEmpty() && leader.kvStore().get(key).isEmpty()) {
                leader.submitBatch(List.of(Targets.restore(leader, key)));
            }
        }
        leader.cleanupOrphanedSliceEntries();
    }

    /** Stops the slices whose owner is gone, unless another blueprint lists them, and sets each target to the version left. */
    private static void release(Active leader, Predicate<Option<BlueprintId>> isGone) {
        var targets = new ArrayList<KVCommand>();
        for (Blueprint slice : List.copyOf(leader.blueprints().values())) {
            Artifact artifact = slice.artifact();
            if (isGone.test(slice.owner()) && !leader.activeRoutings().contains(artifact.base())) {
                if (leader.blueprints().compute(artifact, (_, _) -> findInBlueprints(leader, artifact)) == null) {
                    leader.issueDeallocationCommands(artifact);
                }
                targets.add(Targets.restore(leader, new SliceTargetKey(artifact.base())));
            }
        }
        leader.submitBatch(targets);
    }

    private static Blueprint findInBlueprints(Active leader, Artifact artifact) {
        for (Object value : leader.kvStore().snapshot().values()) {
            if (value instanceof AppBlueprintValue(ExpandedBlueprint stored)) {
                for (ResolvedSlice slice : stored.loadOrder()) {
                    if (slice.artifact().equals(artifact)) {
                        return new Blueprint(artifact, slice.instances(), slice.minAvailable(), Option.some(stored.id()), true);
                    }
                }
            }
        }
        return null;
    }

    /** Restores a removed target if a version still needs it. A late or repeated removal would stop every version. */
    public static void removeTarget(ClusterDeploymentState state, ValueRemove removal) {
        if (state instanceof Active leader && Targets.restore(leader, (SliceTargetKey) removal.cause().key()) instanceof KVCommand.Put put) {
            leader.submitBatch(List.of(put));
        } else {
            state.onSliceTargetRemove(removal);
        }
    }

    /** Deletes a starting blueprint only if the failed slice runs on no node. Aether would stop it if just one node fails. */
    public static void rollBack(Active leader, Artifact failed) {
        Blueprint slice = leader.blueprints().get(failed);
        if (slice != null && !slice.owner().isEmpty() && !leader.isDependencyActive(failed)
            && leader.inFlightBlueprints().remove(slice.owner().unwrap()) != null) {
            leader.submitBatch(List.of(new KVCommand.Remove(new AppBlueprintKey(slice.owner().unwrap()))));
        }
    }
}
