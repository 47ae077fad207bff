package aetherinfra.database;

import java.io.IOException;
import java.security.GeneralSecurityException;
import java.sql.SQLException;
import java.sql.SQLTransientConnectionException;
import java.util.HashMap;
import java.util.Map;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;

/// A pool and its users. Aether provisions a connector for each slice, but `max_connections` limits the whole node.
final class Datasource {
    /// The property in which `runtime/launch.py` passes the datasource's setting of that name.
    static final String CA = "ca_certificates";
    private static final Map<DatabaseConnectorConfig, Datasource> SHARED = new HashMap<>();

    final DatabaseConnectorConfig config;
    private final boolean isForMigrations;
    /// The lock of `SHARED` guards this count.
    private int users;
    private volatile Session.Source pool;
    private boolean isClosed;

    private Datasource(DatabaseConnectorConfig config, boolean isForMigrations) {
        this.config = config;
        this.isForMigrations = isForMigrations;
    }

    static Datasource share(DatabaseConnectorConfig config) {
        synchronized (SHARED) {
            var datasource = SHARED.computeIfAbsent(config, _ -> new Datasource(config, false));
            datasource.users++;
            return datasource;
        }
    }

    static Datasource forMigrations(DatabaseConnectorConfig config) {
        var datasource = new Datasource(config, true);
        datasource.users = 1;
        return datasource;
    }

    Session borrow() throws SQLException {
        try {
            return (pool != null ? pool : open()).borrow();
        } catch (GeneralSecurityException | InterruptedException | IOException | SQLException error) {
            throw new SQLTransientConnectionException(error.getMessage());
        }
    }

    /// Closes the pool after its last user.
    void release() {
        synchronized (SHARED) {
            if (--users > 0) {
                return;
            }
            SHARED.remove(config, this);
        }
        close();
    }

    private synchronized Session.Source open() throws GeneralSecurityException, IOException, SQLException {
        if (isClosed) {
            throw new SQLException("the pool is closed");
        }
        if (pool == null) {
            pool = config.asyncUrl().isPresent() ? new Pool(config, isForMigrations) : new JdbcPool(config);
        }
        return pool;
    }

    private synchronized void close() {
        isClosed = true;
        if (pool != null) {
            pool.close();
        }
    }
}
