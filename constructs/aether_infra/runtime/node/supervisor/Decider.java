package aetherinfra.supervisor;

import aetherinfra.supervisor.Decision.Action;
import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Snapshot.Applications;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** Decides what to do about this slot's process. When in doubt, it changes nothing. */
final class Decider {
    private Decider() {}

    static Decision decide(Snapshot now) {
        return switch (now.own().phase()) {
            case WAITING -> Formation.decide(now);
            case STARTING -> findHang(now).orElseGet(() -> decideStarting(now));
            case SEATED -> findHang(now).or(() -> findLostSeat(now)).or(() -> findStall(now)).orElseGet(() -> decideSeated(now));
            case JOINED -> findHang(now).or(() -> findLostSeat(now)).or(() -> findStall(now)).orElseGet(() -> decideJoined(now));
        };
    }

    static Optional<Decision> findHang(Snapshot now) {
        if (now.hasLasted(Condition.FROZEN, now.is(Condition.LIVE) ? Timeouts.FROZEN : now.platform().startSeconds())) {
            return restart("it does not respond");
        }
        if (now.hasLasted(Condition.SILENT, Timeouts.BUSY) && !now.is(Condition.OVERLOADED)) {
            return restart("its management API does not respond");
        }
        return Optional.empty();
    }

    private static Decision decideStarting(Snapshot now) {
        var roster = now.own().roster();
        if (now.own().has(Flag.VOTES)) {
            return Decision.of(Action.SIT, "the node has a seat among " + String.join(", ", now.own().voters()));
        }
        // A process of the roster can end just after the cluster has formed, and the others then keep their quorum.
        boolean hasFormed = now.seatedOthers().stream()
                .anyMatch(each -> each.matches(report -> report.voters().contains(now.own().id())));
        if (!roster.isEmpty() && !hasFormed && Formation.isAbandoned(now, roster)) {
            return Decision.of(Action.RESTART, "another core node stopped before the cluster had formed");
        }
        if (roster.isEmpty() && now.seatedOthers().isEmpty() && now.reachesEnoughSlots()) {
            return Decision.of(Action.RESTART, "it has lost the quorum");
        }
        if (now.hasLasted(Condition.LIVE, Timeouts.SEAT)) {
            return Decision.of(Action.RESTART, "it has not become a voter");
        }
        return Decision.of(Action.WAIT, now.is(Condition.LIVE) ? "waiting for a seat among the voters" : "Aether is starting");
    }

    /** A node that reaches too few slots keeps running, because the network may heal, and only its process has the state. */
    private static Optional<Decision> findLostSeat(Snapshot now) {
        if (now.hasLasted(Condition.ISOLATED, Timeouts.ISOLATED)) {
            return restart("the core nodes run without it");
        }
        boolean isDoomed = !now.own().has(Flag.VOTES) && now.isDoomed(now.own().voters());
        if (isDoomed || now.hasLasted(Condition.NO_QUORUM, Timeouts.LOST_QUORUM)) {
            return restart("it has lost the quorum");
        }
        return Optional.empty();
    }

    /**
     * The last resort against a consensus that commits nothing. No new process could get a seat, so all nodes restart. The
     * applications keep serving during a stall, so the nodes do that only if they are able to form a new cluster.
     */
    private static Optional<Decision> findStall(Snapshot now) {
        boolean isOnlySlow = now.is(Condition.OVERLOADED) && !now.is(Condition.LIVELOCKED);
        if (!now.hasLasted(Condition.WRITES_FAIL, Timeouts.FAILING_WRITES) || isOnlySlow) {
            return Optional.empty();
        }
        if (now.others().stream().noneMatch(each -> each.has(Flag.VOTES) && !each.has(Flag.WRITES_FAIL))) {
            return now.reachesEnoughSlots() ? restart("writes are failing") : Optional.empty();
        }
        // The cluster still commits the writes of some node, so the others restart one at a time, in the order of their slots.
        boolean isFirst = now.sightings().subList(0, now.position()).stream().noneMatch(each -> each.has(Flag.WRITES_FAIL));
        if (isFirst && now.mayStop(now.slotName())) {
            return Optional.of(drainAndRestart(now, "writes are failing"));
        }
        return Optional.empty();
    }

    /** A node does not join without a slice that other nodes run, so that a rolling update stops at this node. */
    private static Decision decideSeated(Snapshot now) {
        // While deleted slots still have seats, the stop of the next node could cost the quorum.
        boolean hasSurplusSeats = now.own().voters().size() > now.sightings().size();
        if (!now.own().has(Flag.MEMBER) || !now.view().isStable() || hasSurplusSeats) {
            return Decision.of(Action.WAIT, "waiting for a leader and a stable set of voters");
        }
        boolean isOverdue = now.hasLasted(Condition.PHASE, Timeouts.APPLICATIONS);
        if (now.applications() == Applications.COMPLETE || (now.applications() == Applications.MISSING_EVERYWHERE && isOverdue)) {
            return Decision.of(Action.SERVE, "the node has joined its cluster");
        }
        if (now.applications() != Applications.MISSING_HERE) {
            return Decision.of(Action.WAIT, "waiting for the applications to be restored");
        }
        if (now.hasLasted(Condition.PHASE, Timeouts.LACKING_SLICE) && now.mayStop(now.slotName())) {
            return Decision.of(Action.RESTART, "it does not run every slice");
        }
        return Decision.of(Action.WAIT, "waiting for a slice that the other nodes run");
    }

    private static Decision decideJoined(Snapshot now) {
        if (Resizing.mustRetire(now)) {
            return drainAndRestart(now, "the cluster gets " + now.own().size() + " core nodes");
        }
        if (now.is(Condition.FROZEN)) {
            return Decision.of(Action.WAIT, "Aether does not respond");
        }
        if (!now.own().has(Flag.VOTES) || now.is(Condition.ISOLATED)) {
            return Decision.of(Action.WAIT, "it is not connected to a quorum of the core nodes");
        }
        return Decision.NOTHING;
    }

    private static Decision drainAndRestart(Snapshot now, String reason) {
        boolean hasClients = now.own().phase() == Report.Phase.JOINED
                && !now.hasLasted(Condition.IDLE, now.platform().drainSeconds());
        return Decision.of(hasClients ? Action.DRAIN : Action.RESTART, reason);
    }

    private static Optional<Decision> restart(String reason) {
        return Optional.of(Decision.of(Action.RESTART, reason));
    }
}
