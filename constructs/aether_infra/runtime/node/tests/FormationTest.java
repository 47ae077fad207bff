package aetherinfra.supervisor;

import static aetherinfra.supervisor.Decision.Action.*;
import static aetherinfra.supervisor.Sighting.Kind.*;
import static aetherinfra.supervisor.Tests.*;

import module java.base;

final class FormationTest {
    static void testTheFirstSlotProposesAndTheOthersFollow() {
        new Scene(3).waiting(1, 2, 3).decides(FORM, Scene.id(1, 1) + ", " + Scene.id(2, 1) + ", " + Scene.id(3, 1));
        new Scene(3).waiting(1, 2, 3).seenBy(2).decides(WAIT, "node-1 to propose");
        new Scene(3).waiting(2, 3).starting(1, 1, 2, 3).seenBy(2).decides(FORM, Scene.id(3, 1));
    }

    static void testASlotFollowsOnlyOnceItReachesEveryFounder() {
        new Scene(3).waiting(2).starting(1, 1, 2, 3).unseen(GONE, 3).seenBy(2).decides(WAIT, "node-3 to respond");
        new Scene(5).waiting(2, 3, 5).starting(1, 1, 2, 3, 5).unseen(SILENT, 4).seenBy(2).decides(FORM, Scene.id(5, 1));
    }

    static void testASlotJoinsARunningClusterUnlessThatIsDoomed() {
        new Scene(3).waiting(1).decides(JOIN, "");
        new Scene(5).waiting(1, 2).decides(JOIN, "");
        new Scene(3).waiting(1, 2).lasting(3600).decides(WAIT, "waiting for node-3 to form");
    }

    static void testThreeSlotsNameTheMissingOneAndNeverFormWithoutIt() {
        new Scene(3).waiting(1, 2).unseen(GONE, 3).lasting(3600).decides(WAIT, "waiting for node-3, which does not respond, to form");
    }

    static void testMoreSlotsFormWithoutOneButNeverWithoutTwo() {
        new Scene(5).waiting(1, 2, 3, 5).unseen(SILENT, 4).lasting(59).decides(WAIT, "node-4");
        new Scene(5).waiting(1, 2, 3, 5).unseen(SILENT, 4).lasting(60).decides(FORM, Scene.id(5, 1));
        new Scene(5).waiting(1, 2, 3).unseen(GONE, 4, 5).lasting(3600).decides(WAIT, "node-4, which does not respond, and node-5");
    }

    static void testRetiringSlotsMakeEveryOtherSlotNecessary() {
        var seven = new Scene(7).size(5, 1, 2, 3, 4, 5, 6, 7).waiting(1, 2, 3, 4, 5).unseen(SILENT, 6, 7).lasting(3600);
        equal(5, Decider.decide(seven.snapshot()).roster().size());
        seven.unseen(SILENT, 5).decides(WAIT, "node-5");
    }

    static void testSlotsWithAnotherSizeOrSecretAreNoPartners() {
        new Scene(5).waiting(1, 2, 3, 4, 5).size(3, 2, 3).lasting(3600).decides(WAIT, "node-2 and node-3");
        new Scene(3).waiting(1).unseen(OTHER_CLUSTER, 2, 3).lasting(3600).decides(WAIT, "another AETHER_CLUSTER_SECRET");
    }

    static void testASlotWaitsUntilItsOwnNameLeadsToIt() {
        new Scene(3).waiting(1).unseen(SILENT, 1).decides(WAIT, "its name host-1");
    }

    static void testRandomFaultsNeverGiveTwoClustersAQuorumAndAllSlotsEndInOne() {
        for (int seed = 0; seed < 30; seed++) {
            new Simulation(3 + 2 * (seed % 3), seed).run();
        }
    }
}
