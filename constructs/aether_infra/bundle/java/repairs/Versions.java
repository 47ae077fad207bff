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
 * Lets two versions of an application run side by side. A slice runs for as long as a blueprint lists it.
 *
 * <p>Aether keeps one target for all versions of a slice. It stops the old version as soon as that target changes, and
 * every version when a blueprint is deleted or fails.
 */
public final class Versions {
    private static final ScopedValue<Boolean> MAY_OVERLAP = ScopedValue.newInstance();

    public static void apply(Active leader, AppBlueprintKey key, AppBlueprintValue value) {
        ScopedValue.where(MAY_OVERLAP, isAnnounced(leader, key.blueprintId())).run(() -> leader.handleAppBlueprintChange(key, value));
    }

    /** Aether ignores a blueprint unless this holds for the owners of all versions of its slices. */
    public static boolean mayShare(BlueprintId owner, Object applied) {
        return owner.equals(applied) || MAY_OVERLAP.get() && owner.artifact().base().matches(((BlueprintId) applied).artifact());
    }

    /** Consensus can repeat the write of a blueprint after its deletion, which must not bring that version back. */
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

    /** Aether leaves the other versions alone during one of its own rolling updates. */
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

    /** A leader that dies can miss a change of a blueprint. The next one would keep the slices and targets as they are. */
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

    /** Stops the slices of some owners that no other blueprint lists, and gives each target to the version that remains. */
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

    /** A late or repeated removal of a target would stop every version of its slice. */
    public static void removeTarget(ClusterDeploymentState state, ValueRemove removal) {
        if (state instanceof Active leader && Targets.restore(leader, (SliceTargetKey) removal.cause().key()) instanceof KVCommand.Put put) {
            leader.submitBatch(List.of(put));
        } else {
            state.onSliceTargetRemove(removal);
        }
    }

    /** Deletes a starting blueprint whose slice runs nowhere. Aether would also stop it if a single node fails later. */
    public static void rollBack(Active leader, Artifact failed) {
        Blueprint slice = leader.blueprints().get(failed);
        if (slice != null && !slice.owner().isEmpty() && !leader.isDependencyActive(failed)
            && leader.inFlightBlueprints().remove(slice.owner().unwrap()) != null) {
            leader.submitBatch(List.of(new KVCommand.Remove(new AppBlueprintKey(slice.owner().unwrap()))));
        }
    }
}
