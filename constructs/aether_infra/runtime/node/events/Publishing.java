package aetherinfra.events;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;

/// Lets `publish` succeed only if every subscriber has handled the event.
///
/// **The bug.** Aether confirms an event whose subscriber has failed, or has not started. A topic's name is also private to
/// each application, so the subscribers of another one silently get nothing.
///
/// **The repair.** [Publishers] provides our own publisher, which needs no change to Aether's classes.
final class Publishing implements Repair {
    static volatile boolean isEnabled;

    @Override
    public String name() {
        return "publishing";
    }

    @Override
    public void prepare(Patcher patcher) {
        isEnabled = true;
        patcher.link(Publishers.class, Topic.class, Audience.class, Subscription.class);
    }
}
