package aetherinfra.database;

import java.sql.SQLException;
import java.util.concurrent.Callable;
import org.pragmatica.aether.resource.db.DatabaseConnectorError;
import org.pragmatica.aether.resource.db.RowMapper;
import org.pragmatica.lang.Result;

/// The getters of a mapper. For NULL, `getString` and `getBytes` return an empty value, and the others fail.
abstract class Row implements RowMapper.RowAccessor {
    /// These three return null for NULL.
    abstract String readText(String column) throws SQLException;

    abstract byte[] readBytes(String column) throws SQLException;

    abstract Object readObject(String column, Class<?> type) throws SQLException;

    @Override
    public Result<String> getString(String column) {
        return get(column, "", () -> readText(column));
    }

    @Override
    public Result<byte[]> getBytes(String column) {
        return get(column, new byte[0], () -> readBytes(column));
    }

    @Override
    public Result<Integer> getInt(String column) {
        return getObject(column, Integer.class);
    }

    @Override
    public Result<Long> getLong(String column) {
        return getObject(column, Long.class);
    }

    @Override
    public Result<Double> getDouble(String column) {
        return getObject(column, Double.class);
    }

    @Override
    public Result<Boolean> getBoolean(String column) {
        return getObject(column, Boolean.class);
    }

    @Override
    @SuppressWarnings("unchecked")
    public <V> Result<V> getObject(String column, Class<V> type) {
        return get(column, null, () -> (V) readObject(column, type));
    }

    private static <V> Result<V> get(String column, V forNull, Callable<V> reader) {
        var reason = "Column value was NULL";
        try {
            var value = reader.call();
            if (value != null || forNull != null) {
                return Result.success(value != null ? value : forNull);
            }
        } catch (Exception error) {
            reason = error.getMessage();
        }
        return Result.failure(DatabaseConnectorError.queryFailed("the column " + column, reason));
    }
}
