package aetherinfra.supervisor;

import aetherinfra.supervisor.Decision.Action;
import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/**
 * Decides whether a waiting slot joins a cluster, or forms one.
 *
 * <p>Two clusters never work at the same time. Aether forms a cluster only once every process of a roster has announced that
 * roster, and a process commits to one roster at most. A roster has all slots or all but one, so a quorum of any electorate is a
 * majority of the slots. A slot that waits has ended its previous process. The slots of a roster therefore leave too few
 * voters for a quorum of any earlier cluster.
 *
 * <p>A bare majority must not form. Among five slots, two of the three voters would be a quorum, and the other three slots
 * could form a second cluster. Among three slots, the second of two voters never becomes active, because it needs the state
 * of two other voters (`RabiaEngine.responsesRequiredWithALiveResponder`).
 */
final class Formation {
    /** Aether does not start with a shorter list of nodes. */
    private static final int MIN_NODES = 3;

    private Formation() {}

    /** While slots are retiring, they may still have seats, so only all the other slots are sure to be a majority. */
    static int neededSlots(Snapshot now) {
        int size = now.own().size();
        return now.sightings().size() > size ? size : Math.max(MIN_NODES, size - 1);
    }

    /** The reports of the slots that could be in a new roster. */
    static List<Report> waiting(Snapshot now) {
        return now.staying().stream().flatMap(each -> each.report().stream())
                .filter(report -> report.phase() == Phase.WAITING && report.size() == now.own().size())
                .toList();
    }

    static Decision decide(Snapshot now) {
        var self = now.sightings().get(now.position());
        if (!self.matches(report -> report.id().equals(now.own().id()))) {
            return waitFor("its name " + self.slot().host() + " to lead to this node");
        }
        if (!now.seatedOthers().isEmpty()) {
            return decideToJoin(now);
        }
        if (now.others().stream().anyMatch(each -> each.kind() == Sighting.Kind.OTHER_CLUSTER)) {
            return Decision.of(Action.WAIT, "the running core nodes have another AETHER_CLUSTER_SECRET. "
                    + "Restore the secret, or stop all core nodes and then start them: see `aether-infra docs recover`");
        }
        var offered = now.others().stream().flatMap(each -> each.report().stream()).map(Report::roster)
                .filter(roster -> roster.contains(now.own().id()) && !isAbandoned(now, roster))
                .findFirst();
        return offered.map(roster -> decideToFollow(now, roster)).orElseGet(() -> decideToPropose(now));
    }

    /** Aether needs the address of every founder, and this slot may resolve a name later than the proposer has. */
    private static Decision decideToFollow(Snapshot now, List<String> roster) {
        var unseen = roster.stream().filter(id -> now.sightings().stream().noneMatch(each -> each.matches(report -> report.id().equals(id))));
        return unseen.findFirst().map(id -> waitFor(Slot.nameOf(id) + " to respond")).orElseGet(() -> form(roster));
    }

    /** A slot without a seat of its own must not start, because it could take the seat of another slot that restarts. */
    private static Decision decideToJoin(Snapshot now) {
        if (now.position() >= now.seats()) {
            return now.position() >= now.own().size()
                    ? Decision.of(Action.WAIT, "it has retired, and the next deployment may delete it")
                    : waitFor("every core node to have the new size " + now.own().size());
        }
        if (Resizing.mustRetire(now)) {
            return waitFor("the cluster to give up this node's seat");
        }
        if (now.seatedOthers().stream().filter(each -> each.has(Flag.VOTES)).count() < MIN_NODES - 1) {
            return waitFor(listMissing(now) + " to regain their quorum, or to form a new cluster");
        }
        return Decision.of(Action.JOIN, "joining the running cluster");
    }

    /** Only the first waiting slot proposes a roster, so that rosters rarely compete. */
    private static Decision decideToPropose(Snapshot now) {
        var ids = waiting(now).stream().map(Report::id).toList();
        if (ids.size() < now.own().size() && !now.hasLasted(Condition.ENOUGH_WAIT, Timeouts.MISSING_SLOT)) {
            return waitFor(listMissing(now) + " to form a cluster");
        }
        return ids.getFirst().equals(now.own().id()) ? form(ids) : waitFor(Slot.nameOf(ids.getFirst()) + " to propose a cluster");
    }

    /** Whether a roster can never form, because one of its processes has ended, or has made another commitment. */
    static boolean isAbandoned(Snapshot now, List<String> roster) {
        return roster.stream().anyMatch(now::hasEnded) || now.others().stream().anyMatch(each -> each.matches(report ->
                roster.contains(report.id()) && report.phase() != Phase.WAITING && !report.roster().equals(roster)));
    }

    private static String listMissing(Snapshot now) {
        var waiting = waiting(now);
        return now.staying().stream().filter(each -> !each.matches(waiting::contains))
                .map(each -> each.slot().name() + (each.responds() ? "" : ", which does not respond,"))
                .collect(Collectors.joining(" and "));
    }

    private static Decision form(List<String> roster) {
        return new Decision(Action.FORM, "forming a cluster of " + String.join(", ", roster), roster);
    }

    private static Decision waitFor(String event) {
        return Decision.of(Action.WAIT, "waiting for " + event);
    }
}
