package aetherinfra.database;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.math.BigInteger;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.List;
import java.util.function.Consumer;
import java.util.logging.Level;
import java.util.logging.Logger;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.jdbc.JdbcParameters;

/// The connections of a `jdbc_url`, in the HikariCP of Aether's JAR.
final class JdbcPool implements Session.Source {
    /// The driver's warnings about a malformed URL quote it, with its password. The field keeps the logger and its level.
    private static final Logger DRIVER_LOG = Logger.getLogger("org.postgresql");

    private final HikariDataSource connections;
    private final int statementSeconds;

    JdbcPool(DatabaseConnectorConfig config) throws IOException, SQLException {
        DRIVER_LOG.setLevel(Level.SEVERE);
        var url = JdbcUrl.complete(config.effectiveJdbcUrl(), config.properties().get(Datasource.CA));
        requireDriver(url);
        var limits = config.poolConfig();
        var settings = new HikariConfig();
        settings.setJdbcUrl(url);
        settings.setUsername(config.effectiveUsername().or(null));
        settings.setPassword(config.effectivePassword().or(null));
        settings.setConnectionTimeout(limits.connectionTimeout().toMillis());
        settings.setIdleTimeout(limits.idleTimeout().toMillis());
        settings.setMaxLifetime(limits.maxLifetime().toMillis());
        settings.setMinimumIdle(limits.minConnections());
        settings.setMaximumPoolSize(limits.maxConnections());
        statementSeconds = (int) Math.ceilDiv(limits.connectionTimeout().toMillis(), 1000);
        connections = new HikariDataSource(settings);
    }

    /// HikariCP's own error would quote the URL.
    private static void requireDriver(String url) throws SQLException {
        try {
            DriverManager.getDriver(url);
        } catch (SQLException _) {
            throw new SQLException("the image has no JDBC driver that accepts jdbc_url. Correct the URL, add the driver, or use async_url");
        }
    }

    @Override
    public Session borrow() throws SQLException {
        try {
            return new JdbcSession(connections.getConnection(), statementSeconds);
        } catch (SQLException error) {
            throw error.getCause() == null ? error : new SQLException(error.getMessage() + ": " + error.getCause().getMessage());
        }
    }

    @Override
    public void close() {
        connections.close();
    }

    record JdbcSession(Connection connection, int statementSeconds) implements Session {
        @Override
        public int execute(String sql, Object[] parameters, Consumer<Row> onRow) throws SQLException {
            try (var statement = connection.prepareStatement(sql)) {
                statement.setQueryTimeout(statementSeconds);
                bind(statement, parameters);
                if (!statement.execute()) {
                    return statement.getUpdateCount();
                }
                var rows = statement.getResultSet();
                var count = 0;
                for (; rows.next(); count++) {
                    onRow.accept(new JdbcRow(rows));
                }
                return count;
            }
        }

        /// A batch has no time limit, because JDBC would apply it to all rows together.
        @Override
        public int[] executeBatch(String sql, List<Object[]> rows) throws SQLException {
            try (var statement = connection.prepareStatement(sql)) {
                for (var parameters : rows) {
                    bind(statement, parameters);
                    statement.addBatch();
                }
                return statement.executeBatch();
            }
        }

        @Override
        public void begin() throws SQLException {
            connection.setAutoCommit(false);
        }

        @Override
        public void commit() throws SQLException {
            connection.commit();
        }

        @Override
        public void close() {
            try (connection) {
                if (!connection.getAutoCommit()) {
                    connection.rollback();
                }
            } catch (SQLException _) {
                // Only a lost connection causes this, which rolls back too. The error would hide the first one.
            }
        }

        private static void bind(PreparedStatement statement, Object[] parameters) throws SQLException {
            statement.clearParameters();
            for (var index = 0; index < parameters.length; index++) {
                JdbcParameters.bind(statement, index + 1, parameters[index]);
            }
        }
    }

    /// Has JDBC's own conversions, but fails where those would drop a fraction.
    private static final class JdbcRow extends Row {
        private final ResultSet row;

        JdbcRow(ResultSet row) {
            this.row = row;
        }

        @Override
        String readText(String column) throws SQLException {
            return row.getString(column);
        }

        @Override
        byte[] readBytes(String column) throws SQLException {
            return row.getBytes(column);
        }

        @Override
        Object readObject(String column, Class<?> type) throws SQLException {
            Object value;
            try {
                value = convert(column, type);
            } catch (SQLException | RuntimeException _) {
                // JDBC lacks some conversions of async_url, such as that to an Instant.
                return Values.read(readText(column), type);
            }
            if (row.wasNull()) {
                return null;
            }
            var isWhole = value instanceof Byte || value instanceof Short || value instanceof Integer || value instanceof Long
                    || value instanceof BigInteger;
            if (isWhole && row.getBigDecimal(column).stripTrailingZeros().scale() > 0) {
                throw new SQLException("the number has a fraction");
            }
            return value;
        }

        /// JDBC's own getters accept more types of columns than getObject.
        private Object convert(String column, Class<?> type) throws SQLException {
            return switch (type.getName()) {
                case "java.lang.Boolean" -> row.getBoolean(column);
                case "java.lang.Double" -> row.getDouble(column);
                case "java.lang.Integer" -> row.getInt(column);
                case "java.lang.Long" -> row.getLong(column);
                default -> row.getObject(column, type);
            };
        }
    }
}
