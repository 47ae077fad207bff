package aetherinfra.database;

import static java.util.concurrent.TimeUnit.SECONDS;

import java.sql.SQLException;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.LinkedBlockingQueue;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.DatabaseType;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;

/// The connector that a transaction's callback gets.
///
/// The thread that has borrowed the connection runs the statements in order, and ends the transaction after those that the
/// callback has started. Later ones fail, because they would run inside the next transaction on that connection.
final class Transaction extends Connector {
    /// The transaction fails if its callback runs no statement for this long.
    private static final long IDLE_SECONDS = Long.getLong("aether.infra.transaction.idle.seconds", 300);
    private static final Runnable END = () -> {};

    private final DatabaseConnectorConfig config;
    private final Session session;
    private final BlockingQueue<Runnable> statements = new LinkedBlockingQueue<>();
    private Result<?> outcome;
    private boolean hasFailedStatement;

    Transaction(DatabaseConnectorConfig config, Session session) {
        this.config = config;
        this.session = session;
    }

    /// Commits if the callback succeeds. Otherwise the transaction stays open, and closing the session rolls it back.
    @SuppressWarnings("unchecked")
    <T> Result<T> run(TransactionCallback<T> callback) throws SQLException {
        session.begin();
        Promise.async(() -> start(callback));
        for (Runnable statement; (statement = takeStatement()) != END; ) {
            statement.run();
        }
        if (!outcome.isFailure()) {
            commit();
        }
        return (Result<T>) outcome;
    }

    @Override
    synchronized <T> Promise<T> submit(String sql, Work<T> work) {
        if (outcome != null) {
            return Promise.failure(Causes.cause("The transaction has ended"));
        }
        var result = new CompletableFuture<Result<T>>();
        statements.add(() -> {
            result.complete(Failures.catching(sql, () -> work.run(session)));
            hasFailedStatement |= result.join().isFailure();
        });
        // The callback continues on another thread, where it may wait for its next statement.
        return Promise.promise(result::join);
    }

    @Override
    public Promise<int[]> batch(String sql, List<Object[]> rows) {
        return submit(sql, _ -> Result.success(session.executeBatch(sql, rows)));
    }

    @Override
    public <T> Promise<T> transactional(TransactionCallback<T> callback) {
        return callback.execute(this);
    }

    @Override
    public DatabaseConnectorConfig config() {
        return config;
    }

    private void start(TransactionCallback<?> callback) {
        try {
            callback.execute(this).withResult(this::end);
        } catch (Throwable error) {
            end(Result.failure(Causes.fromThrowable(error)));
        }
    }

    private synchronized void end(Result<?> result) {
        if (outcome == null) {
            outcome = result;
            statements.add(END);
        }
    }

    private Runnable takeStatement() {
        try {
            var statement = statements.poll(IDLE_SECONDS, SECONDS);
            if (statement != null) {
                return statement;
            }
            end(Result.failure(Causes.cause("The transaction was idle for too long")));
        } catch (InterruptedException error) {
            end(Result.failure(Causes.fromThrowable(error)));
        }
        return statements.remove();
    }

    private void commit() throws SQLException {
        if (hasFailedStatement && config.effectiveType() == DatabaseType.POSTGRESQL) {
            // This fails if the callback has ignored an error of the server. COMMIT would roll back, but report success.
            session.execute("SELECT 1", new Object[0], _ -> {});
        }
        session.commit();
    }
}
