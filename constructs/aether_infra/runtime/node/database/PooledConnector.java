package aetherinfra.database;

import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.Unit;

/// The connector of one slice or migration. Each call borrows a connection on a virtual thread, and always returns it.
final class PooledConnector extends Connector {
    private final Datasource datasource;
    private final AtomicBoolean isStopped = new AtomicBoolean();

    PooledConnector(Datasource datasource) {
        this.datasource = datasource;
    }

    @Override
    <T> Promise<T> submit(String sql, Work<T> work) {
        return Promise.promise(() -> Failures.catching(sql, () -> {
            try (var session = datasource.borrow()) {
                return work.run(session);
            }
        }));
    }

    /// Stores all rows or none.
    @Override
    public Promise<int[]> batch(String sql, List<Object[]> rows) {
        return submit(sql, session -> {
            session.begin();
            var counts = session.executeBatch(sql, rows);
            session.commit();
            return Result.success(counts);
        });
    }

    @Override
    public <T> Promise<T> transactional(TransactionCallback<T> callback) {
        return submit("a transaction", session -> new Transaction(config(), session).run(callback));
    }

    @Override
    public DatabaseConnectorConfig config() {
        return datasource.config;
    }

    @Override
    public Promise<Unit> stop() {
        return isStopped.getAndSet(true) ? Promise.unitPromise() : Promise.async(datasource::release);
    }
}
