package repairs.service;

import java.util.List;
import org.pragmatica.aether.resource.ResourceFactory;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.SqlConnector.TransactionCallback;
import org.pragmatica.aether.resource.db.async.PgAsyncSqlConnector;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Promise;
import org.pragmatica.postgres.net.Connectible;
import org.pragmatica.postgres.net.Connection;
import org.pragmatica.postgres.net.Transaction;

/** Makes the connector behind async_url use {@link Pool}, and returns the connection after each transaction and batch. */
public final class AsyncDriver {
    /** Replaces Aether's pool, which needs no closing because it has not opened a connection yet. */
    public static PgAsyncSqlConnector createConnector(DatabaseConnectorConfig config, Connectible unused) throws Exception {
        return PgAsyncSqlConnector.pgAsyncSqlConnector(config, new Pool(config));
    }

    /** Creates the connector for migrations, whose statements have no timeout. */
    public static Promise<?> provisionForMigrations(ResourceFactory factory, Object config) {
        return factory.provision(config).map(connector -> {
            if (connector instanceof PgAsyncSqlConnector async && async.connectible instanceof Pool pool) {
                pool.statementMillis = Pool.NO_LIMIT;
            }
            return connector;
        });
    }

    public static Promise<?> runTransaction(PgAsyncSqlConnector connector, Connection connection, TransactionCallback<?> callback) {
        return release(connection, connector.runTransaction(connection, callback));
    }

    public static Promise<?> runBatch(Connection connection, String sql, List<?> rows) {
        return release(connection, PgAsyncSqlConnector.executeBatch(connection, sql, rows));
    }

    static Promise<?> release(Connection connection, Promise<?> work) {
        return work.withResult(_ -> connection.close());
    }

    /** Continues on a new thread, through `onResult`. A batch nests a promise for each row, which could overflow the stack. */
    public static Promise<?> flatMap(Promise<Object> promise, Fn1<Promise<?>, Object> next) {
        Promise<?> detached = Promise.promise();
        promise.flatMap(next).onResult(detached::resolve);
        return detached;
    }

    /** Ignores a failed rollback, whose error would hide the first. Only a lost connection causes that, and it rolls back too. */
    public static Promise<?> rollBack(Transaction transaction) {
        return transaction.rollback().fold(_ -> Promise.unitPromise());
    }

    /** Bypasses the driver's transaction object. It rolls back after an error, so the next statement would commit on its own. */
    public static Promise<?> query(Transaction transaction, String sql, Object[] parameters) {
        return transaction.getConnection().completeQuery(sql, parameters);
    }
}
