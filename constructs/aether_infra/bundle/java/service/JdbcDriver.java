package repairs.service;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.function.Supplier;
import org.pragmatica.aether.resource.db.jdbc.JdbcSqlConnector;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Functions.Fn1;
import org.pragmatica.lang.Functions.ThrowingFn0;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;

/** Repairs the connector behind jdbc_url, which loses the errors of transactions and mappers. */
public final class JdbcDriver {
    /** Carries a callback's error through the connector, which rolls back after any exception. */
    @SuppressWarnings("serial")
    private static final class Rollback extends RuntimeException {
        Cause reason;
    }

    public static Object rollBack(JdbcSqlConnector connector, Connection connection, Cause reason) {
        var rollback = new Rollback();
        rollback.reason = reason;
        throw rollback;
    }

    public static Promise<?> lift(Fn1<Cause, Throwable> describe, ThrowingFn0<?> task) {
        return Promise.lift(error -> error instanceof Rollback rollback ? rollback.reason : describe.apply(error), task);
    }

    /** Throws if the mapper has failed, as queryOne does. Aether would report the row as absent. */
    public static Object requireRow(Result<?> row, Supplier<?> absent) {
        return row.unwrap();
    }

    /** A migration's statement can return rows, as SELECT setval(...) does, and executeUpdate rejects that. */
    public static int update(PreparedStatement statement) throws SQLException {
        if (!statement.execute()) {
            return statement.getUpdateCount();
        }
        int count = 0;
        for (ResultSet rows = statement.getResultSet(); rows.next(); ) {
            count++;
        }
        return count;
    }
}
