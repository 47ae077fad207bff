package repairs;

/**
 * Disables Aether's slice autoscaler. Every core node runs every slice, so there is nothing to scale.
 *
 * <p>While a node is down, the autoscaler would lower the number of instances, and detach the slice from its blueprint.
 */
public final class Autoscaler {
    public static void skipEvaluations(Object loop) {}

    /** Skips the cooldown that each node writes whenever an instance starts on any node. Only the autoscaler reads cooldowns. */
    public static void skipCooldown(Object loop, String slice, long time) {}
}
