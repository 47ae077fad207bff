package aetherinfra.supervisor;

import static aetherinfra.supervisor.Decision.Action.*;
import static aetherinfra.supervisor.Sighting.Kind.GONE;
import static aetherinfra.supervisor.Tests.*;

final class ResizingTest {
    static void testTheSeatsGrowOnlyOnceEverySlotHasTheNewSize() {
        equal(3, Resizing.chooseSeats(new Scene(5).seats(3).waiting(4).unseen(GONE, 5).snapshot()));
        equal(3, Resizing.chooseSeats(new Scene(5).seats(3).waiting(4, 5).size(3, 2).snapshot()));
        equal(5, Resizing.chooseSeats(new Scene(5).seats(3).waiting(4, 5).snapshot()));
    }

    static void testAClusterThatHasFormedWithoutOneSlotKeepsItsSeat() {
        equal(5, Resizing.chooseSeats(new Scene(5).seats(4).unseen(GONE, 5).snapshot()));
        new Scene(5).seats(4).waiting(5).seenBy(5).decides(JOIN, "");
    }

    static void testAnAddedSlotWaitsForItsSeatAndOnlyTheLastHoldsTheRollout() {
        var fourth = new Scene(5).seats(3).waiting(4).unseen(GONE, 5).seenBy(4);
        fourth.decides(WAIT, "the new size 5");
        equal(new Gates(false, true, false), fourth.gates());
        equal(Gates.CLOSED, new Scene(5).seats(3).waiting(4, 5).seenBy(5).gates());
    }

    static void testARetiringSlotKeepsItsSeatUntilEverySlotHasTheNewSize() {
        new Scene(5).size(3, 1, 2, 3, 4).waiting(4).seenBy(4).decides(JOIN, "");
        new Scene(5).size(3, 1, 2, 3, 4).seenBy(4).serves();
        new Scene(5).size(3, 1, 2, 3, 4, 5).unseen(GONE, 2).seenBy(4).serves();
        var last = new Scene(5).size(3, 1, 2, 3, 4, 5).waiting(5);
        last.seenBy(4).decides(DRAIN, "gets 3 core nodes");
        last.seenBy(5).decides(WAIT, "give up this node's seat");
        equal(Gates.CLOSED, last.gates());
        equal(new Gates(false, true, false), last.seats(3).waiting(4).gates());
    }

    static void testARetiringPodServesUntilItIsDeleted() {
        new Scene(5).size(3, 1, 2, 3, 4, 5).revision("a", 1, 2, 3, 4, 5).seenBy(5).serves();
    }

    static void testTheSeatsShrinkOnlyOnceEveryRetiringVoterIsDead() {
        var retiring = new Scene(5).size(3, 1, 2, 3, 4, 5).waiting(4, 5);
        equal(5, Resizing.chooseSeats(retiring.dead(4).snapshot()));
        equal(3, Resizing.chooseSeats(retiring.dead(5).snapshot()));
    }
}
