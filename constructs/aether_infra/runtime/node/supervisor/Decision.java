package aetherinfra.supervisor;

import module java.base;

/** What the watcher does next. The reason is a phrase for the log. */
record Decision(Action action, String reason, List<String> roster) {
    enum Action {
        /** Change nothing. The reason says why the node does not serve, and is empty if it does. */
        WAIT,
        /** Start Aether as one of the first voters of a new cluster, which `roster` lists. */
        FORM,
        /** Start Aether as a candidate for a seat in the running cluster. */
        JOIN,
        /** The process has got a seat. */
        SIT,
        /** The process runs the applications, so it may get traffic, and a rollout may continue. */
        SERVE,
        /** Leave the load balancer, because a restart is due. */
        DRAIN,
        /** End the process. The slot then waits, with a new id. */
        RESTART
    }

    static final Decision NOTHING = of(Action.WAIT, "");

    static Decision of(Action action, String reason) {
        return new Decision(action, reason, List.of());
    }
}
