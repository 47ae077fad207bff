package repairs;

/**
 * Turns Aether's slice autoscaler off. Every core node runs every slice, so it has nothing to decide.
 *
 * <p>While a node is away, it lowers the number of instances, and detaches the slice from its blueprint.
 */
public final class Autoscaler {
    public static void skipEvaluations(Object loop) {}

    /** Each node would write one cooldown for each instance that starts on any node. Only the autoscaler reads them. */
    public static void skipCooldown(Object loop, String slice, long time) {}
}
