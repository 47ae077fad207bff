package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import aetherinfra.migrations.Statements;
import module java.base;

final class StatementsTest {
    private static final List<String> SAMPLES = List.of(
            "SELECT 'a;''b?'", "SELECT \"a;\"", "DO $x$ BEGIN COMMIT; $$;$$ END $x$", "SELECT a$$b", "SAVEPOINT a",
            "CREATE RULE r AS ON INSERT TO t DO (SELECT 1; SELECT 2)",
            "CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT CASE WHEN true THEN 1 END; END");
    private static final List<String> SEPARATORS = List.of(";", ";;\r\n", "; -- a;'\n", "; /* a; /* ' */ ; */ ");

    static void testRandomScriptsSplitIntoTheirStatements() {
        var random = new Random(0);
        for (int round = 0; round < 200; round++) {
            var statements = random.ints(random.nextInt(6), 0, SAMPLES.size()).mapToObj(SAMPLES::get).toList();
            var script = statements.stream().map(each -> each + SEPARATORS.get(random.nextInt(SEPARATORS.size())));
            equal(statements, Statements.parse(script.collect(Collectors.joining("", "\uFEFF", ""))).body());
        }
    }

    static void testTheLastCommitWaitsForTheRecordAndTheIsolationLevelPrecedesTheLock() {
        var statements = Statements.parse("BEGIN ISOLATION LEVEL SERIALIZABLE; SELECT a ? b; COMMIT WORK; -- done");
        equal(new Statements(List.of("BEGIN ISOLATION LEVEL SERIALIZABLE"), List.of("SELECT a ?? b")), statements);
    }

    static void testACopyThatWouldWaitForInputFails() {
        var error = fails(RuntimeException.class, () -> Statements.parse("COPY a (b) FROM stdin;\n1\n\\.\n"));
        check(error.getMessage().contains("Use INSERT"), error);
    }
}
