package aetherinfra.supervisor;

import static aetherinfra.supervisor.Decision.Action.*;
import static aetherinfra.supervisor.Report.Flag.*;
import static aetherinfra.supervisor.Sighting.Kind.GONE;
import static aetherinfra.supervisor.Tests.*;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Sighting.Kind;
import aetherinfra.supervisor.Snapshot.Applications;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

final class DeciderTest {
    private static final Set<Flag> FAILING = Set.of(VOTES, MEMBER, SERVING, WRITES_FAIL);

    static void testAVoterServesDuringAnElectionAndWhileItCannotSeeItsPeers() {
        new Scene(3).serves();
        new Scene(3).flags(Set.of(VOTES, SERVING), 1, 2).unseen(GONE, 3).lasting(600).serves();
        new Scene(3).unseen(Kind.SILENT, 2, 3).lasting(600).serves();
    }

    static void testAFrozenProcessLeavesTheLoadBalancerAndThenRestarts() {
        new Scene(3).since(Condition.FROZEN, 29).decides(WAIT, "does not respond");
        new Scene(3).since(Condition.FROZEN, 30).decides(RESTART, "it does not respond");
        new Scene(3).starting(1).neverLive().since(Condition.FROZEN, 179).decides(WAIT, "is starting");
        new Scene(3).starting(1).neverLive().since(Condition.FROZEN, 180).decides(RESTART, "it does not respond");
    }

    static void testABusyProcessKeepsServing() {
        new Scene(3).since(Condition.SILENT, 599).serves();
        new Scene(3).since(Condition.SILENT, 600).since(Condition.OVERLOADED, 0).serves();
        new Scene(3).since(Condition.SILENT, 600).decides(RESTART, "management API");
    }

    static void testACutBetweenAllNodesRestartsNone() {
        new Scene(3).flags(Set.of(), 1).unseen(Kind.SILENT, 2, 3).lasting(3600).decides(WAIT, "not connected to a quorum");
    }

    static void testNodesThatReachEachOtherButFindNoQuorumRestart() {
        new Scene(3).flags(Set.of(), 1, 2, 3).lasting(59).decides(WAIT, "not connected");
        new Scene(3).flags(Set.of(), 1, 2, 3).lasting(60).decides(RESTART, "lost the quorum");
    }

    static void testASurvivorRestartsAtOnceOnlyIfMostVotersHaveCertainlyEnded() {
        new Scene(3).flags(Set.of(), 1).waiting(2, 3).decides(RESTART, "lost the quorum");
        new Scene(3).flags(Set.of(), 1).waiting(2).unseen(Kind.SILENT, 3).lasting(3600).decides(WAIT, "not connected");
        new Scene(5).waiting(4, 5).lasting(3600).serves();
    }

    static void testANodeThatTheQuorumHasDroppedRestarts() {
        new Scene(3).flags(Set.of(), 1).lasting(19).decides(WAIT, "not connected");
        new Scene(3).flags(Set.of(), 1).lasting(20).decides(RESTART, "run without it");
        new Scene(5).seats(3).waiting(5).seenBy(4).lasting(20).decides(RESTART, "run without it");
    }

    static void testAStallRestartsAllNodesOnlyIfTheyCanFormAgain() {
        new Scene(3).flags(FAILING, 1, 2).waiting(3).since(Condition.WRITES_FAIL, 239).serves();
        new Scene(3).flags(FAILING, 1, 2).waiting(3).since(Condition.WRITES_FAIL, 240).decides(RESTART, "writes are failing");
        new Scene(3).flags(FAILING, 1, 2).unseen(GONE, 3).since(Condition.WRITES_FAIL, 3600).serves();
    }

    static void testOverloadExplainsFailingWritesButNoLivelock() {
        var overloaded = new Scene(3).flags(FAILING, 1, 2, 3).since(Condition.WRITES_FAIL, 3600).since(Condition.OVERLOADED, 60);
        overloaded.serves();
        overloaded.since(Condition.LIVELOCKED, 60).decides(RESTART, "writes are failing");
    }

    static void testTheOnlyNodeThatCannotWriteDrainsAndRestartsIfItMayStop() {
        new Scene(3).flags(FAILING, 1).since(Condition.WRITES_FAIL, 240).decides(DRAIN, "writes are failing");
        new Scene(3).flags(FAILING, 1).since(Condition.WRITES_FAIL, 270).since(Condition.IDLE, 30).decides(RESTART, "writes are failing");
        new Scene(3).flags(FAILING, 1).unseen(GONE, 3).since(Condition.WRITES_FAIL, 3600).serves();
    }

    static void testTwoOfThreeNodesNeverRestartForWritesTogether() {
        var scene = new Scene(3).flags(FAILING, 1, 2).since(Condition.WRITES_FAIL, 3600).since(Condition.IDLE, 30);
        var actions = IntStream.of(1, 2).mapToObj(slot -> Decider.decide(scene.seenBy(slot).snapshot()).action()).toList();
        equal(1, Collections.frequency(actions, RESTART));
    }

    static void testACandidateGivesUpIfItsClusterIsGoneOrNeverSeatsIt() {
        new Scene(3).starting(1).since(Condition.LIVE, 149).decides(WAIT, "waiting for a seat");
        new Scene(3).starting(1).since(Condition.LIVE, 150).decides(RESTART, "not become a voter");
        new Scene(3).starting(1).waiting(2).decides(RESTART, "lost the quorum");
        new Scene(3).starting(1).unseen(Kind.SILENT, 2, 3).decides(WAIT, "waiting for a seat");
    }

    static void testAFoundingProcessGivesUpOnlyIfItsRosterCannotForm() {
        new Scene(3).starting(1, 1, 2, 3).waiting(2).unseen(Kind.SILENT, 3).decides(WAIT, "waiting for a seat");
        new Scene(3).starting(1, 1, 2, 3).waiting(2).starting(3).decides(RESTART, "before the cluster had formed");
    }

    static void testAVoterJoinsOnlyWithItsApplications() {
        new Scene(3).phase(Phase.STARTING).decides(SIT, "has a seat");
        new Scene(3).phase(Phase.SEATED).decides(SERVE, "has joined");
        new Scene(3).phase(Phase.SEATED).flags(Set.of(VOTES), 1).decides(WAIT, "a leader");
        new Scene(3).phase(Phase.SEATED).applications(Applications.UNKNOWN).lasting(3600).decides(WAIT, "to be restored");
        new Scene(3).phase(Phase.SEATED).applications(Applications.MISSING_EVERYWHERE).lasting(119).decides(WAIT, "to be restored");
        new Scene(3).phase(Phase.SEATED).applications(Applications.MISSING_EVERYWHERE).lasting(120).decides(SERVE, "has joined");
    }

    static void testAVoterThatLacksASliceNeverJoinsAndRestartsOnlyIfItMayStop() {
        var lacking = new Scene(3).phase(Phase.SEATED).applications(Applications.MISSING_HERE);
        lacking.lasting(239).decides(WAIT, "a slice that the other nodes run");
        lacking.lasting(240).decides(RESTART, "does not run every slice");
        lacking.unseen(GONE, 3).decides(WAIT, "a slice that the other nodes run");
    }

    static void testTheObservationsFitIntoTheHistoryOfRestarts() {
        var text = new Scene(3).waiting(2).unseen(GONE, 3).snapshot().toString();
        check(text.contains("peer:node-3,gone") && text.matches("[^;\\[\\]\n]+"), text);
    }
}
