package aetherinfra.database;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of the connections to databases. They change none of Aether's classes, but enable [Connectors].
public final class DatabaseRepairs {
    static volatile boolean replacesConnectors;
    static volatile boolean ignoresJars;

    private DatabaseRepairs() {}

    public static List<Repair> list() {
        return List.of(new ConnectorRepair(), new DatasourceRepair());
    }

    /// **The bugs.** Aether's own driver leaks each transaction's connection, ignores `sslmode`, has no timeouts, and
    /// changes values. With both drivers, a transaction that has rolled back can report a commit.
    ///
    /// **The repair.** Slices and migrations get a [Connector] instead of Aether's.
    private static final class ConnectorRepair implements Repair {
        @Override
        public String name() {
            return "connector";
        }

        @Override
        public void prepare(Patcher patcher) {
            patcher.link(Connectors.class, Connectors.Postgres.class, Connectors.Notifications.class, Datasource.class,
                    Connector.class, PooledConnector.class, Transaction.class, Row.class, Failures.class, Pool.class,
                    WireSession.class, WireSession.WireRow.class, Login.class, Tls.class, JdbcPool.class, JdbcPool.JdbcSession.class);
            replacesConnectors = true;
        }
    }

    /// **The bug.** Each key that a datasource lacks comes from the slice's `resources.toml`. An `async_url` there takes
    /// the nodes' password to another server.
    ///
    /// **The repair.** A datasource comes only from the nodes' settings.
    private static final class DatasourceRepair implements Repair {
        @Override
        public String name() {
            return "datasources";
        }

        @Override
        public void prepare(Patcher patcher) {
            ignoresJars = true;
        }
    }
}
