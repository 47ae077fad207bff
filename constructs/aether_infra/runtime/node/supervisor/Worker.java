package aetherinfra.supervisor;

import aetherinfra.supervisor.Decision.Action;
import aetherinfra.supervisor.Snapshot.Applications;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** Decides whether a worker gets traffic or restarts. The state of the core nodes plays no part in that. */
record Worker(String name, Status status) implements Role {
    /** The processes of a worker share its name, because none meets another. */
    @Override
    public String drawId() {
        return name;
    }

    @Override
    public int size() {
        return 1;
    }

    @Override
    public String format(Report report) {
        return ""; // A core node may still look for a slot at this address.
    }

    @Override
    public List<Sighting> observe() {
        return List.of(new Sighting(new Slot(name, "", 0), "127.0.0.1", Sighting.Kind.SILENT, Optional.empty()));
    }

    @Override
    public Decision decide(Snapshot now) {
        if (now.own().phase() == Report.Phase.WAITING) {
            return Decision.of(Action.JOIN, "starting Aether as a worker");
        }
        return Decider.findHang(now).orElseGet(() -> now.own().has(Report.Flag.MEMBER) ? decideLeading(now) : decideLeaderless(now));
    }

    private static Decision decideLeaderless(Snapshot now) {
        var waiting = now.own().phase() == Report.Phase.JOINED ? Condition.IDLE : Condition.LIVE;
        if (now.hasLasted(waiting, Timeouts.SEAT)) {
            return Decision.of(Action.RESTART, "Aether does not accept applications");
        }
        return Decision.of(Action.WAIT, now.own().phase() == Report.Phase.STARTING ? "Aether is starting" : "Aether does not respond");
    }

    private Decision decideLeading(Snapshot now) {
        if (now.own().phase() == Report.Phase.STARTING) {
            return Decision.of(Action.SIT, "Aether runs as a cluster of one");
        }
        if (now.applications() == Applications.COMPLETE) {
            return now.own().phase() == Report.Phase.JOINED ? Decision.NOTHING
                    : Decision.of(Action.SERVE, "the worker runs the applications of its cluster");
        }
        var lacking = status.progress.lacking();
        return Decision.of(Action.WAIT, !lacking.isEmpty() ? "it cannot start " + String.join(", ", lacking)
                : status.offer.isPresent() ? "it is starting its applications"
                : "it is waiting for a quorum of the core nodes to name the applications");
    }
}
