package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import aetherinfra.supervisor.Snapshot.Applications;
import module java.base;

final class PlanTest {
    private static final Set<String> VOTERS = Set.of("a", "b", "c");
    private static final String RECORD = "7;current g:app:2 g:app:2 0 0 - g:app:2;current g:app:2 g:web:2 3 0 - g:web:2"
            + ";previous g:app:1 g:web:1 3 0 - g:web:1";
    private static final Map<String, Map<String, Integer>> CURRENT = Map.of("g:app:2", Map.of("g:web:2", 3));
    private static final Map<String, Map<String, Integer>> BOTH = Map.of("g:app:2", Map.of("g:web:2", 3), "g:app:1", Map.of("g:web:1", 3));

    private static Aether.Slice on(String... nodes) {
        return new Aether.Slice(3, Stream.of(nodes).collect(Collectors.toMap(node -> node, _ -> "ACTIVE")));
    }

    private static Plan plan(boolean isApplied, Map<String, Map<String, Integer>> blueprints, Map<String, Aether.Slice> slices) throws IOException {
        return new Plan(Desired.parse(RECORD), isApplied, blueprints, slices, VOTERS, 3);
    }

    static void testANewClusterStartsOnlyTheCurrentVersion() throws IOException {
        equal("[starting g:app:2]", plan(false, Map.of(), Map.of()).steps().toString());
        equal(List.of(), plan(true, CURRENT, Map.of("g:web:2", on("a", "b", "c"))).steps());
    }

    static void testAnInterruptedReleaseIsUndoneBeforeTheRecordedVersionStarts() throws IOException {
        equal("[deleting g:app:1]", plan(false, BOTH, Map.of("g:web:1", on("a", "b", "c"))).steps().toString());
        equal("[starting g:app:2]", plan(false, CURRENT, Map.of()).steps().toString());
    }

    static void testTheBlueprintOfAReplacedVersionNeverReturns() throws IOException {
        equal(List.of(), plan(true, BOTH, Map.of("g:web:2", on("a", "b", "c"))).steps());
    }

    static void testAnotherToolsVersionIsRecordedOnceItRuns() throws IOException {
        equal(List.of(), plan(true, BOTH, Map.of("g:web:1", new Aether.Slice(3, Map.of("a", "LOADING")))).steps());
        equal(List.of(), plan(true, BOTH, Map.of("g:web:1", on("a"))).steps());
        equal("[recording g:app:1]", plan(true, BOTH, Map.of("g:web:1", on("a", "b", "c"))).steps().toString());
        equal("1000;current g:app:1 g:app:1 0 0 - g:app:1;current g:app:1 g:web:1 3 0 - g:web:1",
                Desired.parse(RECORD).adopt("g:app:1", Map.of("g:web:1", 3), 1000).toString());
    }

    static void testEveryVoterGetsAnInstance() throws IOException {
        equal("[scaling g:web:2]", plan(true, CURRENT, Map.of("g:web:2", on("a", "b", "dead"))).steps().toString());
        equal("[scaling g:web:2]", new Plan(Desired.parse(RECORD), true, CURRENT, Map.of("g:web:2", on("a", "b", "c")), VOTERS, 5).steps().toString());
    }

    static void testAStoppingVersionIsMissingNowhere() throws IOException {
        equal(Applications.COMPLETE, plan(false, CURRENT, Map.of("g:web:2", on("a", "b", "c"), "g:web:1", on("b"))).assess("a"));
    }

    static void testTheInstancesOfDeadNodesDoNotCount() throws IOException {
        equal(Applications.COMPLETE, plan(true, CURRENT, Map.of("g:web:2", on("a"))).assess("a"));
        equal(Applications.MISSING_HERE, plan(true, CURRENT, Map.of("g:web:2", on("b"))).assess("a"));
        equal(Applications.MISSING_EVERYWHERE, plan(true, CURRENT, Map.of("g:web:2", on("dead"))).assess("a"));
        equal(Map.of("g:app", new Status.ApplicationState(true, false)), plan(true, CURRENT, Map.of("g:web:2", on("a", "b", "dead"))).states());
    }
}
