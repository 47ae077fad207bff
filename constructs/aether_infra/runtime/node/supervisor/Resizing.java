package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import module java.base;

/**
 * Decides when the cluster gets another number of seats. Aether's leader then changes the electorate by itself.
 *
 * <p>The seats change only after every slot has the new size, so that no slot forms a cluster by the old one. Aether removes
 * dead voters first, so the retiring nodes stop before the seats shrink.
 */
final class Resizing {
    private Resizing() {}

    /** The number of seats that the leader should request. It is odd, or Aether would not replace a dead voter. */
    static int chooseSeats(Snapshot now) {
        int size = now.own().size();
        if (!haveSize(now.staying(), size)) {
            return now.seats();
        }
        var staying = now.staying().stream().map(each -> each.slot().name()).toList();
        boolean hasRetiringVoter = now.liveVoters().stream().anyMatch(id -> !staying.contains(Slot.nameOf(id)));
        return hasRetiringVoter ? now.seats() : size;
    }

    /**
     * Whether this node should give up its seat. A pod keeps its seat until it is deleted, because a rollout waits until every
     * pod is ready, and a ready pod gets traffic.
     */
    static boolean mustRetire(Snapshot now) {
        var responding = now.others().stream().filter(each -> each.report().isPresent()).toList();
        return !now.isPod() && now.position() >= now.own().size() && haveSize(responding, now.own().size())
                && now.staying().stream().allMatch(each -> each.has(Flag.MEMBER) && each.has(Flag.SERVING));
    }

    private static boolean haveSize(List<Sighting> slots, int size) {
        return slots.stream().allMatch(each -> each.matches(report -> report.size() == size));
    }
}
