package repairs;

import org.pragmatica.aether.deployment.node.NodeDeploymentManager.NodeDeploymentState.ActiveNodeDeploymentState;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceNodeKey;

/**
 * Handles the request to activate an instance that the node has already unloaded.
 *
 * <p>On busy nodes, that request can arrive after the one to unload. Aether would report a permanent failure, and the
 * leader would stop the whole blueprint. Once the instance's entry is gone instead, the leader starts another if needed.
 */
public final class Activations {
    public static void unloadAgain(ActiveNodeDeploymentState node, SliceNodeKey instance) {
        node.handleUnloading(instance);
    }
}
