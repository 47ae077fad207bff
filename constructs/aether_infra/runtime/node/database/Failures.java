package aetherinfra.database;

import java.sql.SQLException;
import java.sql.SQLTimeoutException;
import java.sql.SQLTransientConnectionException;
import java.util.Objects;
import java.util.concurrent.Callable;
import org.pragmatica.aether.resource.db.DatabaseConnectorError;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Result;

/// Turns the exceptions of both drivers into the errors of Aether's SDK.
///
/// Aether's retry interceptor repeats a call after a failed connection, a timeout or a rollback. A connection that is lost
/// during a statement is reported as none of these, because the statement may have committed.
final class Failures {
    private Failures() {}

    static <T> Result<T> catching(String sql, Callable<Result<T>> work) {
        try {
            return work.call();
        } catch (SQLException error) {
            return Result.failure(describe(sql, error));
        } catch (Throwable error) {
            return Result.failure(DatabaseConnectorError.databaseFailure(error));
        }
    }

    static Cause ofMapper(Cause cause) {
        return cause instanceof DatabaseConnectorError ? cause : DatabaseConnectorError.databaseFailure(new RuntimeException(cause.message()));
    }

    /// Source of the classes: "PostgreSQL Error Codes" in PostgreSQL's manual.
    private static Cause describe(String sql, SQLException error) {
        var state = Objects.requireNonNullElse(error.getSQLState(), "");
        var message = state.isEmpty() ? error.getMessage() : "SQLSTATE=" + state + ", " + error.getMessage();
        if (error instanceof SQLTransientConnectionException && state.isEmpty()) {
            return DatabaseConnectorError.connectionFailed(message);
        }
        if (error instanceof SQLTimeoutException || state.equals("57014")) {
            return DatabaseConnectorError.timeout(message);
        }
        if (state.startsWith("23")) {
            return DatabaseConnectorError.constraintViolation(message);
        }
        if (state.equals("40001") || state.equals("40P01")) {
            return DatabaseConnectorError.transactionRollback(message);
        }
        return DatabaseConnectorError.queryFailed(sql, message);
    }
}
