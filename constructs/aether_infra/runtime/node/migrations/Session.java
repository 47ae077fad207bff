package aetherinfra.migrations;

import module java.base;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/// The connection of one transaction, with either driver. Each method blocks, and throws a MigrationError if it fails.
final class Session {
    /// Reads the settings that the pool or a proxy has made, except the transaction's, which cannot be set after a query.
    private static final String READ_SETTINGS = """
        SELECT name, setting FROM pg_catalog.pg_settings WHERE source = 'session' AND name NOT LIKE 'transaction%'
        UNION ALL SELECT 'role', current_setting('role')""";
    /// Replaces DISCARD ALL, which cannot run in a transaction. After the commit, a proxy may already have reassigned the
    /// session. Deferred triggers run first, with the script's settings. The driver's own statements stay prepared.
    private static final String RESET = """
        DO $$ DECLARE prepared text; BEGIN
            SET CONSTRAINTS ALL IMMEDIATE;
            RESET SESSION AUTHORIZATION;
            RESET ROLE;
            RESET ALL;
            EXECUTE 'CLOSE ALL';
            UNLISTEN *;
            DISCARD TEMP;
            DISCARD SEQUENCES;
            PERFORM pg_catalog.pg_advisory_unlock_all();
            FOR prepared IN SELECT name FROM pg_catalog.pg_prepared_statements WHERE from_sql LOOP
                EXECUTE format('DEALLOCATE %I', prepared);
            END LOOP;
        END $$""";
    /// Without this timeout, the server would keep the locks of a node whose host is lost until the TCP connection times out.
    private static final String LIMIT_IDLE_TIME = "SET LOCAL idle_in_transaction_session_timeout = '60s'";
    /// The key is "aether" in ASCII. One lock covers the whole database, because the history table may not exist yet.
    private static final String LOCK = "SELECT pg_try_advisory_xact_lock(x'616574686572'::bigint)::text AS is_locked";

    private final SqlConnector transaction;
    private List<List<String>> settings = List.of();

    private Session(SqlConnector transaction) {
        this.transaction = transaction;
    }

    /// Runs the work in a transaction, and commits unless it throws. The connector lets the work block.
    static <T> T transact(SqlConnector connector, Function<Session, T> work) {
        return await(connector.transactional(transaction -> {
            try {
                return Promise.success(work.apply(new Session(transaction)));
            } catch (MigrationError error) {
                return Promise.failure(Causes.cause(error.getMessage()));
            }
        }));
    }

    void run(String sql, Object... parameters) {
        await(transaction.update(sql, parameters));
    }

    /// Returns the named columns of each row. The columns must have the type text.
    List<List<String>> query(String sql, String... columns) {
        return await(transaction.queryList(
            sql, row -> Result.success(Arrays.stream(columns).map(each -> row.getString(each).unwrap()).toList())));
    }

    /// Takes the migration lock until the transaction ends. Returns false if another transaction holds it.
    boolean tryLock() {
        settings = query(READ_SETTINGS, "name", "setting");
        run(LIMIT_IDLE_TIME);
        return query(LOCK, "is_locked").getFirst().getFirst().equals("true");
    }

    /// Undoes what a script has done to the session since [#tryLock].
    void reset() {
        run(RESET);
        for (List<String> setting : settings) {
            if (!setting.equals(List.of("role", "none"))) {
                run("SELECT set_config(?, ?, false)", setting.toArray());
            }
        }
        run(LIMIT_IDLE_TIME);
    }

    static <T> T await(Promise<T> promise) {
        return unwrap(promise.await());
    }

    static <T> T unwrap(Result<T> result) {
        if (result instanceof Result.Failure<T> failure) {
            throw new MigrationError(failure.cause().message());
        }
        return result.unwrap();
    }
}
