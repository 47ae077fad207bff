package aetherinfra.supervisor;

import static aetherinfra.supervisor.Sighting.Kind.*;
import static aetherinfra.supervisor.Tests.*;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Applications;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

final class GatesTest {
    private static final Gates OPEN = new Gates(true, true, true);
    private static final Gates ONLY_ROLLOUT = new Gates(false, true, false);

    static void testARolloutWaitsUntilAnUpdatedNodeHasJoined() {
        equal(Gates.CLOSED, new Scene(3).waiting(1).lasting(600).gates());
        equal(Gates.CLOSED, new Scene(3).starting(1).gates());
        equal(Gates.CLOSED, new Scene(3).phase(Phase.SEATED).applications(Applications.MISSING_HERE).lasting(600).gates());
        equal(Gates.CLOSED, new Scene(3).waiting(1).unseen(OTHER_CLUSTER, 2, 3).lasting(600).gates());
        equal(OPEN, new Scene(3).gates());
    }

    static void testARolloutNeverWaitsForAFormationThatNeedsTheLaterNodes() {
        equal(Gates.CLOSED, new Scene(3).waiting(1).unseen(GONE, 2, 3).lasting(4).gates());
        equal(ONLY_ROLLOUT, new Scene(3).waiting(1).unseen(GONE, 2, 3).lasting(5).gates());
        equal(ONLY_ROLLOUT, new Scene(3).waiting(1).unseen(STRANGER, 2, 3).departed("", 2).lasting(5).gates());
        equal(ONLY_ROLLOUT, new Scene(3).waiting(2, 3).starting(1, 1, 2, 3).gates());
    }

    static void testAnUpdateThatCutsANodeOffStopsThere() {
        equal(Gates.CLOSED, new Scene(3).waiting(1).unseen(SILENT, 2, 3).departed("", 2).lasting(600).gates());
    }

    private static Scene updatedLastPod() {
        return new Scene(3).revision("old", 1, 2).revision("new", 3).seenBy(3);
    }

    static void testAnUpdatedPodIsReadyOnlyIfTheNextPodMayStop() {
        equal(OPEN, updatedLastPod().gates());
        equal(OPEN, updatedLastPod().unseen(GONE, 2).gates());
        equal(new Gates(true, true, false), updatedLastPod().unseen(GONE, 1).gates());
        equal(new Gates(true, true, false), updatedLastPod().unseen(SILENT, 1).gates());
    }

    static void testAReadyPodStaysReadyAndAnAcceptedLossDoesNotBlock() {
        equal(OPEN, updatedLastPod().unseen(GONE, 1).since(Condition.READY, 0).gates());
        equal(OPEN, updatedLastPod().unseen(GONE, 1).departed("old", 1).gates());
        check(!updatedLastPod().unseen(GONE, 1).departed("old", 2).gates().isReady(), "a node has failed since the stop");
    }

    static void testAFixReachesTheFirstPodOfAClusterThatIsDown() {
        check(updatedLastPod().waiting(3).unseen(GONE, 1, 2).lasting(5).gates().isReady(), "the update cannot continue");
        check(!updatedLastPod().waiting(3).lasting(5).gates().isReady(), "a voter could be stopped");
        check(!new Scene(3).revision("new", 1).waiting(1).unseen(GONE, 2, 3).lasting(5).gates().isReady(), "the update seems complete");
    }

    static void testADrainingPodStaysReadyForOneCheck() {
        var draining = new Scene(3).revision("a", 1, 2, 3).flags(Set.of(Flag.values()), 1).since(Condition.WRITES_FAIL, 240).since(Condition.READY, 600);
        equal(new Gates(false, true, true), draining.since(Condition.IDLE, 11).gates());
        equal(ONLY_ROLLOUT, draining.since(Condition.IDLE, 12).gates());
    }
}
