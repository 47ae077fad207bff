package aetherinfra.database;

import java.sql.SQLException;
import java.util.ArrayList;
import java.util.List;
import org.pragmatica.aether.resource.db.DatabaseConnectorError;
import org.pragmatica.aether.resource.db.DatabaseConnectorError.ResultNotFound;
import org.pragmatica.aether.resource.db.PgSqlConnector;
import org.pragmatica.aether.resource.db.RowMapper;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;

/// The queries that a slice can run, in or outside a transaction. A subclass decides on which connection they run.
abstract class Connector implements PgSqlConnector {
    interface Work<T> {
        Result<T> run(Session session) throws SQLException;
    }

    /// @param sql the statement, for the message of a failure
    abstract <T> Promise<T> submit(String sql, Work<T> work);

    @Override
    public <T> Promise<T> queryOne(String sql, RowMapper<T> mapper, Object... parameters) {
        return submit(sql, session -> {
            var rows = query(session, sql, mapper, parameters);
            return switch (rows.size()) {
                case 0 -> Result.failure(ResultNotFound.INSTANCE);
                case 1 -> rows.getFirst();
                default -> Result.failure(DatabaseConnectorError.multipleResults(rows.size()));
            };
        });
    }

    @Override
    public <T> Promise<Option<T>> queryOptional(String sql, RowMapper<T> mapper, Object... parameters) {
        return submit(sql, session -> {
            var rows = query(session, sql, mapper, parameters);
            return rows.isEmpty() ? Result.success(Option.none()) : rows.getFirst().map(Option::some);
        });
    }

    @Override
    public <T> Promise<List<T>> queryList(String sql, RowMapper<T> mapper, Object... parameters) {
        return submit(sql, session -> {
            List<T> values = new ArrayList<>();
            for (var row : query(session, sql, mapper, parameters)) {
                if (row instanceof Result.Failure<T> failure) {
                    return Result.failure(failure.cause());
                }
                values.add(row.unwrap());
            }
            return Result.success(values);
        });
    }

    @Override
    public Promise<Integer> update(String sql, Object... parameters) {
        return submit(sql, session -> Result.success(session.execute(sql, parameters, _ -> {})));
    }

    @Override
    public Promise<Boolean> isHealthy() {
        return update("SELECT 1").map(_ -> true).recover(_ -> false);
    }

    private static <T> List<Result<T>> query(Session session, String sql, RowMapper<T> mapper, Object[] parameters) throws SQLException {
        List<Result<T>> rows = new ArrayList<>();
        session.execute(sql, parameters, row -> rows.add(mapper.map(row).mapError(Failures::ofMapper)));
        return rows;
    }
}
