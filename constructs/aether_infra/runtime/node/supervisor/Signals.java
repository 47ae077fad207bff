package aetherinfra.supervisor;

import module java.base;

/**
 * The files in /tmp through which the supervisor communicates inside its container.
 *
 * <ul>
 *   <li>`joined` exists while a rolling update may continue. The platforms test it.
 *   <li>`stopping` is created by a pod's preStop hook, while the pod is still ready.
 *   <li>`draining` makes the repair `drain` close each connection after its next response, and fail a node port's check. A
 *       client would otherwise keep its connection after the node has left the load balancer.
 *   <li>`drained` makes that repair close the connections that are still idle.
 *   <li>`rejecting` exists until the process has joined. A node with `max_concurrent_requests` then responds with 503.
 *   <li>`watchdog` is created by `start.sh`, which kills a supervisor that does not remove it.
 * </ul>
 */
final class Signals {
    private final Path tmp;
    private final Snapshot.Platform platform;
    private final Clock draining = new Clock();
    private boolean hasHadClients;

    Signals(Path tmp, Snapshot.Platform platform) {
        this.tmp = tmp;
        this.platform = platform;
        // On Kubernetes, /tmp outlives the container.
        set("joined", false);
        set("stopping", false);
        resetDrain();
    }

    void feedWatchdog() {
        set("watchdog", false);
    }

    void setJoined(boolean isJoined) {
        set("joined", isJoined);
    }

    void setRejecting(boolean isRejecting) {
        set("rejecting", isRejecting);
    }

    void resetDrain() {
        hasHadClients = false;
        updateDrain(false);
    }

    void updateDrain(boolean isServing) {
        boolean wantsClients = isServing && !Files.exists(tmp.resolve("stopping"));
        hasHadClients |= isServing;
        boolean isDraining = hasHadClients && !wantsClients;
        set("draining", isDraining);
        set("drained", draining.secondsWhile(isDraining) >= platform.drainSeconds());
    }

    /** Waits until the load balancers have noticed the drain, and the clients have left. */
    void awaitDrain(int seconds) {
        var clock = new Clock();
        while (clock.seconds() < seconds || draining.seconds() < 2 * Timeouts.DRAIN_MARGIN) {
            feedWatchdog();
            Clock.sleep(0.2);
        }
        set("drained", true);
        Clock.sleep(0.5);
    }

    private void set(String name, boolean exists) {
        var file = tmp.resolve(name);
        try {
            if (!exists) {
                Files.deleteIfExists(file);
            } else if (!Files.exists(file)) {
                Files.createFile(file);
            }
        } catch (IOException _) {
            // The reporter reports a full /tmp, and the next round tries again.
        }
    }
}
