package repairs.service;

import java.math.BigDecimal;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.pragmatica.aether.resource.db.SqlConnector.TransactionCallback;
import org.pragmatica.aether.resource.db.async.PgAsyncSqlConnector;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;
import org.pragmatica.postgres.PgRow;
import org.pragmatica.postgres.net.Connection;
import org.pragmatica.postgres.net.PreparedStatement;
import org.pragmatica.postgres.net.Transaction;

/** Repairs the connector behind async_url, which never returns the connection of a transaction or a batch to its pool. */
public final class AsyncDriver {
    public static Promise<?> runTransaction(PgAsyncSqlConnector connector, Connection connection, TransactionCallback<?> callback) {
        return release(connection, connector.runTransaction(connection, callback));
    }

    public static Promise<?> runBatch(Connection connection, String sql, List<?> rows) {
        return release(connection, PgAsyncSqlConnector.executeBatch(connection, sql, rows));
    }

    private static Promise<?> release(Connection connection, Promise<?> work) {
        return work.withResult(_ -> connection.close());
    }

    /** A batch nests a promise for each row, and a large one would overflow the stack. An observer gets a new thread. */
    public static Promise<?> flatMap(Promise<Object> promise, Fn1<Promise<?>, Object> next) {
        Promise<?> detached = Promise.promise();
        promise.flatMap(next).onResult(detached::resolve);
        return detached;
    }

    /** A rollback fails only on a lost connection, which has the same effect. Its error would replace the first one. */
    public static Promise<?> rollBack(Transaction transaction) {
        return transaction.rollback().fold(_ -> Promise.unitPromise());
    }

    /**
     * The driver's transaction rolls back after an error, so the callback's next statement would commit on its own.
     * A batch rolls back only after a failed promise, and not after an exception.
     */
    public static Promise<?> query(Transaction transaction, String sql, Object[] parameters) {
        try {
            return transaction.getConnection().completeQuery(sql, parameters);
        } catch (RuntimeException error) {
            return Promise.failure(Causes.fromThrowable(error));
        }
    }

    /** The driver throws for a parameter of an unknown type, on a thread where that leaves the statement unfinished. */
    public static Promise<?> fetch(PreparedStatement statement, BiConsumer<?, ?> onColumns, Consumer<?> onRow, Object[] parameters) {
        try {
            return statement.fetch(onColumns, onRow, parameters);
        } catch (RuntimeException error) {
            return Promise.failure(Causes.fromThrowable(error));
        }
    }

    /** Throws if the number does not fit, as JDBC does. The driver would keep its lowest bits. */
    public static Integer getInt(PgRow row, String column) {
        BigDecimal number = row.getBigDecimal(column);
        return number == null ? null : number.toBigInteger().intValueExact();
    }

    public static Long getLong(PgRow row, String column) {
        BigDecimal number = row.getBigDecimal(column);
        return number == null ? null : number.toBigInteger().longValueExact();
    }
}
