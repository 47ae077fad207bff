package aetherinfra.migrations;

import module java.base;
import org.pragmatica.aether.deployment.schema.ParsedMigration;
import org.pragmatica.aether.deployment.schema.ParsedMigration.MigrationType;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.blueprint.MigrationEntry;

/// Runs each script exactly once on PostgreSQL: one transaction takes a lock, reads the history, runs the script and records it.
record Scripts(SqlConnector connector, List<ParsedMigration> scripts, String nodeId) {
    private static final Duration LOCK_WAIT = Duration.ofMinutes(5);
    private static final Duration LOCK_POLL = Duration.ofSeconds(1);

    /// Returns the versioned scripts by number, and then the repeatable ones. Aether runs neither baselines nor undo scripts.
    static List<ParsedMigration> parse(List<MigrationEntry> files) {
        return files.stream()
            .map(file -> Session.unwrap(ParsedMigration.parsedMigration(file)))
            .filter(each -> each.type() == MigrationType.VERSIONED || each.type() == MigrationType.REPEATABLE)
            .sorted(Comparator.comparing(ParsedMigration::type).thenComparingInt(ParsedMigration::version))
            .toList();
    }

    void applyAll() throws InterruptedException {
        // A release without new scripts waits for no lock.
        for (ParsedMigration script : Session.transact(connector, session -> Histories.find(session, scripts).listPending(scripts))) {
            try {
                apply(script, Statements.parse(script.entry().sql()));
            } catch (MigrationError error) {
                throw new MigrationError(script.entry().filename() + ": " + error.getMessage());
            }
        }
    }

    /// The lock is polled, because a statement that waits for it would exceed the driver's timeout.
    private void apply(ParsedMigration script, Statements statements) throws InterruptedException {
        long startedAt = System.nanoTime();
        while (!Session.transact(connector, session -> tryToApply(session, script, statements))) {
            if (since(startedAt).compareTo(LOCK_WAIT) > 0) {
                throw new MigrationError("another migration has kept this database locked for " + LOCK_WAIT.toMinutes() + " minutes");
            }
            Thread.sleep(LOCK_POLL);
        }
    }

    /// Returns false if another transaction holds the lock.
    private boolean tryToApply(Session session, ParsedMigration script, Statements statements) {
        statements.opening().forEach(session::run);
        if (!session.tryLock()) {
            return false;
        }
        // Above READ COMMITTED, this query can miss the newest record. A duplicate key then rolls the script back.
        Histories histories = Histories.find(session, scripts);
        if (histories.listPending(scripts).contains(script)) {
            History history = histories.open(session, scripts);
            long startedAt = System.nanoTime();
            statements.body().forEach(session::run);
            session.reset();
            history.record(session, script, nodeId, (int) since(startedAt).toMillis());
        }
        return true;
    }

    private static Duration since(long nanos) {
        return Duration.ofNanos(System.nanoTime() - nanos);
    }
}
