package repairs;

import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.ClusterDeploymentState.Active;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager.NodeDeploymentState.ActiveNodeDeploymentState;
import org.pragmatica.aether.slice.SliceBridge;
import org.pragmatica.aether.slice.SliceState;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceNodeKey;
import org.pragmatica.lang.Option;

/**
 * Keeps an instance running when a repeated write lists it as loading or activating again.
 *
 * <p>Aether does not correct that state, and restarts the instance after about five minutes.
 */
public final class StartedInstances {
    /** Runs on the instance's node, and writes ACTIVE again if a running instance is listed as starting. */
    public static void observe(ActiveNodeDeploymentState node, SliceNodeKey instance, SliceState state) {
        if (isStarting(state) && runs(node, instance)) {
            node.transitionTo(instance, SliceState.ACTIVE).flatMap(_ -> node.publishEndpoints(instance));
        } else {
            node.processStateTransition(instance, state);
        }
    }

    /** Activates a stuck instance, since the leader may have seen the writes out of order. A node that lacks it unloads it. */
    public static void reset(Active leader, SliceNodeKey instance, SliceState state) {
        if (isStarting(state)) {
            leader.transitionalStateTimestamps().remove(instance);
            leader.issueActivateCommand(instance);
        } else {
            leader.executeStuckRemediation(instance, state);
        }
    }

    private static boolean isStarting(SliceState state) {
        return state == SliceState.LOADING || state == SliceState.ACTIVATING;
    }

    private static boolean runs(ActiveNodeDeploymentState node, SliceNodeKey instance) {
        Option<SliceBridge> bridge = node.invocationHandler().localSlice(instance.artifact());
        return !bridge.isEmpty() && !StoppedSlices.contains(bridge.unwrap());
    }
}
