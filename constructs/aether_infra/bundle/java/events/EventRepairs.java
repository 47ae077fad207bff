package repairs.events;

import repairs.Patcher;

/** Lists what the repairs of events change in Aether's classes. They are part of the service repairs. */
public final class EventRepairs {
    private static final String AETHER = "org/pragmatica/aether/";
    private static final String NODE = AETHER + "deployment/node/NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState";

    public static void prepare(Patcher patcher) {
        patcher.redirect(AETHER + "invoke/PublisherFactory", "Result.async", 1, "events/Topic.provide");
        patcher.redirect(NODE, "InvocationHandler.registerSlice", 1, "events/Slices.register");
        patcher.redirect(AETHER + "deployment/cluster/BlueprintServiceInstance", "PubSubValidator.validate", 1, "events/Topic.acceptStage");
    }
}
