package aetherinfra.releases;

import aetherinfra.repairs.Linker;
import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.lang.invoke.MethodHandle;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager$DeploymentAtomicity;
import org.pragmatica.aether.deployment.cluster.fsm.ClusterDeploymentContext;
import org.pragmatica.aether.deployment.cluster.fsm.ClusterDeploymentState$Active;
import org.pragmatica.aether.slice.blueprint.ExpandedBlueprint;
import org.pragmatica.aether.slice.blueprint.ResolvedSlice;
import org.pragmatica.aether.slice.kvstore.AetherKey.AppBlueprintKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceTargetKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.SliceTargetValue;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStore;

/// Runs the slices of every stored blueprint, so that a new version starts beside the old one.
///
/// **The bug.** Aether has one target version for each slice, and stops the old one as soon as that changes. If the new
/// one then cannot start, its rollback can leave neither running.
///
/// **The repair.** A slice runs for as long as a stored blueprint has it, which is also what a new leader assumes. A failed
/// blueprint only gets the status `FAILED`. Whoever has deployed it deletes it.
final class Overlap implements Repair {
    private static final String LEADER = "org/pragmatica/aether/deployment/cluster/fsm/ClusterDeploymentState$Active";

    @Override
    public String name() {
        return "overlap";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after("org/pragmatica/aether/deployment/CommittedSliceTarget", "permits", Hooks.class);
        patcher.after("org/pragmatica/aether/deployment/cluster/fsm/ClusterDeploymentContext", "atomicity", Hooks.class);
        patcher.redirect(LEADER, "handleSliceTargetChange", "Set.contains", Hooks.class);
        patcher.replace(LEADER, "handleAppBlueprintRemoval", Hooks.class);
        patcher.before(LEADER, "reconcile", Hooks.class);
        patcher.link(Blueprints.class);
    }

    public static final class Hooks {
        private static final MethodHandle STOP =
                Linker.privateMethod(ClusterDeploymentState$Active.class, "issueDeallocationCommands", void.class, Artifact.class);
        private static final MethodHandle TARGET = Linker.privateMethod(ClusterDeploymentState$Active.class, "declaredTarget",
                SliceTargetValue.class, ExpandedBlueprint.class, ResolvedSlice.class);
        private static final MethodHandle WRITE =
                Linker.privateMethod(ClusterDeploymentState$Active.class, "submitBatch", void.class, List.class);

        private Hooks() {}

        /// Whether a slice may start, and may keep running.
        public static boolean permits(boolean isTarget, KVStore store, Artifact slice) {
            return Blueprints.read(store).findOwner(slice).isPresent();
        }

        public static ClusterDeploymentManager$DeploymentAtomicity atomicity(ClusterDeploymentManager$DeploymentAtomicity configured) {
            return ClusterDeploymentManager$DeploymentAtomicity.BEST_EFFORT;
        }

        /// Aether keeps the old version of the slices that are in this set, which is that of its own rolling updates.
        public static boolean handleSliceTargetChange(Set<?> updating, Object slice) {
            return true;
        }

        public static void handleAppBlueprintRemoval(ClusterDeploymentState$Active leader, AppBlueprintKey key, boolean wasPresent)
                throws Throwable {
            reconcile(leader);
        }

        /// Stops the slices that no blueprint has. A new leader runs this too, and thus completes its predecessor's deletion.
        public static void reconcile(ClusterDeploymentState$Active leader) throws Throwable {
            if (leader.deactivated().get()) {
                return;
            }
            // These are read before the blueprints, so that a deployment in between cannot look like a deletion.
            var running = List.copyOf(leader.blueprints().keySet());
            var targets = new HashMap<SliceTargetKey, SliceTargetValue>();
            leader.ctx().kvStore().forEach(SliceTargetKey.class, SliceTargetValue.class, targets::put);
            var blueprints = Blueprints.read(leader.ctx().kvStore());
            for (var slice : running) {
                if (blueprints.findOwner(slice).isEmpty()) {
                    leader.blueprints().remove(slice);
                    STOP.invoke(leader, slice);
                }
            }
            // One node's failure to load a recorded slice must not keep the slice from every node that joins later.
            var recorded = Applications.node() == null ? List.<Set<String>>of() : Applications.record().current().values();
            leader.permanentlyFailed().removeIf(slice -> recorded.stream().anyMatch(slices -> slices.contains(slice.asString())));
            WRITE.invoke(leader, List.copyOf(correctTargets(leader, targets, blueprints).values()));
        }

        /// A target names a slice's blueprint, whose streams and migrations it gets. One whose blueprint is gone returns to the
        /// remaining version. A missing one is added, because a leader can die before it has written it.
        private static Map<SliceTargetKey, KVCommand> correctTargets(
                ClusterDeploymentState$Active leader, Map<SliceTargetKey, SliceTargetValue> targets, Blueprints blueprints) throws Throwable {
            var ids = blueprints.stored().stream().map(value -> (Object) value.blueprint().id()).toList();
            var corrections = new HashMap<SliceTargetKey, KVCommand>();
            targets.forEach((key, target) -> {
                if (!ids.contains(target.owningBlueprint().or(null))) {
                    corrections.put(key, new KVCommand.Remove(key));
                }
            });
            for (var value : blueprints.stored()) {
                for (var slice : value.registerOnly() ? List.<ResolvedSlice>of() : value.blueprint().loadOrder()) {
                    var key = SliceTargetKey.sliceTargetKey(slice.artifact().base());
                    if (corrections.containsKey(key) || !targets.containsKey(key)) {
                        corrections.put(key, new KVCommand.Put(key, TARGET.invoke(leader, value.blueprint(), slice)));
                    }
                }
            }
            return corrections;
        }
    }
}
