package repairs;

import org.pragmatica.aether.deployment.node.NodeDeploymentManager.NodeDeploymentState.ActiveNodeDeploymentState;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceNodeKey;

/**
 * Handles the request to activate an instance that the node has already unloaded.
 *
 * <p>On busy nodes, that request can arrive after the request to unload. Aether would report a permanent failure, and the
 * leader would stop the whole blueprint. This hook removes the instance's entry, so the leader can start a new instance.
 */
public final class Activations {
    public static void unloadAgain(ActiveNodeDeploymentState node, SliceNodeKey instance) {
        node.handleUnloading(instance);
    }
}
