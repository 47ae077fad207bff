package repairs.migrations;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import org.pragmatica.aether.deployment.schema.AetherSchemaManager;
import org.pragmatica.aether.deployment.schema.AetherSchemaManager.SchemaResult;
import org.pragmatica.aether.deployment.schema.ParsedMigration;
import org.pragmatica.aether.deployment.schema.ParsedMigration.MigrationType;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.blueprint.MigrationEntry;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;
import repairs.service.Transaction;

/**
 * Runs each script exactly once on PostgreSQL: one transaction takes a lock, reads the history, runs the script and
 * records it. Aether commits a script first, and then records it on any connection of the pool.
 */
public final class Scripts {
    private static final Duration LOCK_WAIT = Duration.ofMinutes(5);
    private static final Duration LOCK_POLL = Duration.ofSeconds(1);

    private enum Outcome { APPLIED, APPLIED_BY_ANOTHER, LOCKED_OUT }

    private final SqlConnector connector;
    private final List<ParsedMigration> scripts;
    private final String nodeId;

    private Scripts(SqlConnector connector, List<ParsedMigration> scripts, String nodeId) {
        this.connector = connector;
        this.scripts = scripts;
        this.nodeId = nodeId;
    }

    public static Promise<?> migrate(
        AetherSchemaManager manager, String datasource, List<MigrationEntry> files, SqlConnector connector, String nodeId
    ) {
        if (!Transaction.isPostgres(connector)) {
            return manager.migrate(datasource, files, connector, nodeId);
        }
        return Promise.lift(() -> {
            try {
                return Promise.success(new Scripts(connector, parse(files), nodeId).applyAll());
            } catch (MigrationError error) {
                return Promise.<SchemaResult>failure(Causes.cause(error.getMessage()));
            }
        }).flatMap(result -> result);
    }

    /** Returns the versioned scripts by number, and then the repeatable ones. Aether runs neither baselines nor undo scripts. */
    private static List<ParsedMigration> parse(List<MigrationEntry> files) {
        List<ParsedMigration> scripts = new ArrayList<>();
        for (MigrationEntry file : files) {
            Result<ParsedMigration> parsed = ParsedMigration.parsedMigration(file);
            if (parsed instanceof Result.Failure<ParsedMigration> failure) {
                throw new MigrationError(failure.cause().message());
            }
            scripts.add(parsed.unwrap());
        }
        scripts.removeIf(each -> each.type() != MigrationType.VERSIONED && each.type() != MigrationType.REPEATABLE);
        scripts.sort(Comparator.comparing(ParsedMigration::type).thenComparingInt(ParsedMigration::version));
        return scripts;
    }

    private SchemaResult applyAll() throws InterruptedException {
        long startedAt = System.nanoTime();
        int count = 0;
        // A release without new scripts waits for no lock.
        for (ParsedMigration script : Session.transact(connector, session -> Histories.find(session, scripts).listPending(scripts))) {
            try {
                count += apply(script) == Outcome.APPLIED ? 1 : 0;
            } catch (MigrationError error) {
                throw new MigrationError(script.entry().filename() + " has failed: " + error.getMessage());
            }
        }
        int version = scripts.stream().mapToInt(ParsedMigration::version).max().orElse(0);
        return SchemaResult.schemaResult(count, version, since(startedAt).toMillis());
    }

    /** Applies one script. The lock is polled, because a statement that waits for it would exceed the driver's timeout. */
    private Outcome apply(ParsedMigration script) throws InterruptedException {
        Statements statements = Statements.parse(script.entry().sql());
        for (long startedAt = System.nanoTime(); since(startedAt).compareTo(LOCK_WAIT) < 0; Thread.sleep(LOCK_POLL)) {
            Outcome outcome = Session.transact(connector, session -> tryToApply(session, script, statements));
            if (outcome != Outcome.LOCKED_OUT) {
                return outcome;
            }
        }
        throw new MigrationError("another migration has kept this database locked for " + LOCK_WAIT.toMinutes() + " minutes");
    }

    private Outcome tryToApply(Session session, ParsedMigration script, Statements statements) {
        statements.opening().forEach(session::run);
        if (!session.tryLock()) {
            return Outcome.LOCKED_OUT;
        }
        // Above READ COMMITTED, this query can miss the newest record. A duplicate key then rolls the script back.
        Histories histories = Histories.find(session, scripts);
        if (!histories.listPending(scripts).contains(script)) {
            return Outcome.APPLIED_BY_ANOTHER;
        }
        History history = histories.open(session, scripts);
        long startedAt = System.nanoTime();
        statements.body().forEach(session::run);
        session.reset();
        history.record(session, script, nodeId, (int) since(startedAt).toMillis());
        return Outcome.APPLIED;
    }

    private static Duration since(long nanos) {
        return Duration.ofNanos(System.nanoTime() - nanos);
    }
}
