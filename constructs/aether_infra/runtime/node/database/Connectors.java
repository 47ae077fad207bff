package aetherinfra.database;

import org.pragmatica.aether.resource.ResourceFactory;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.DatabaseConnectorError;
import org.pragmatica.aether.resource.db.PgSqlConnector;
import org.pragmatica.aether.resource.db.SqlConnector;
import org.pragmatica.aether.slice.PgNotificationSubscriber;
import org.pragmatica.aether.slice.ProvisioningContext;
import org.pragmatica.config.ConfigService;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;

/// Provides the resources of `@Sql`. Aether finds this factory with ServiceLoader, and prefers it for its priority.
public class Connectors implements ResourceFactory<SqlConnector, DatabaseConnectorConfig> {
    /// Provides the resources of `@PgSql`, whose generated statements have placeholders that JDBC does not know.
    public static final class Postgres extends Connectors {
        @Override
        public Class<?> resourceType() {
            return PgSqlConnector.class;
        }

        @Override
        public Promise<SqlConnector> provision(DatabaseConnectorConfig config, ProvisioningContext context) {
            if (!config.asyncUrl().isPresent()) {
                return Promise.failure(DatabaseConnectorError.configurationError("@PgSql needs async_url"));
            }
            return super.provision(config, context);
        }
    }

    /// Rejects the resource for LISTEN. Aether's logs in without TLS, and never passes a notification to the slice.
    public static final class Notifications extends Connectors {
        @Override
        public Class<?> resourceType() {
            return PgNotificationSubscriber.class;
        }

        @Override
        public Option<SectionBinder<DatabaseConnectorConfig>> sectionBinder() {
            var reason = "Aether delivers no notifications of PostgreSQL. Poll a table in a scheduled task instead";
            return Option.some((_, _, _) -> Result.failure(DatabaseConnectorError.configurationError(reason)));
        }
    }

    @Override
    public Class<?> resourceType() {
        return SqlConnector.class;
    }

    @Override
    public Class<DatabaseConnectorConfig> configType() {
        return DatabaseConnectorConfig.class;
    }

    @Override
    public int priority() {
        return DatabaseRepairs.replacesConnectors ? Integer.MAX_VALUE : Integer.MIN_VALUE;
    }

    @Override
    public Option<SectionBinder<DatabaseConnectorConfig>> sectionBinder() {
        return DatabaseRepairs.ignoresJars ? Option.some((_, section, _) -> readNodeSettings(section)) : Option.none();
    }

    /// Creates a slice's connector. It connects at once, so a node with wrong settings loads no slice, which stops a
    /// rolling update.
    @Override
    public Promise<SqlConnector> provision(DatabaseConnectorConfig config, ProvisioningContext context) {
        return Promise.promise(() -> {
            var datasource = Datasource.share(config);
            Result<SqlConnector> connector = Failures.catching("", () -> {
                datasource.borrow().close();
                return Result.success(new PooledConnector(datasource));
            });
            if (connector.isFailure()) {
                datasource.release();
            }
            return connector;
        });
    }

    /// Creates the connector for migrations, which alone have no context. It connects later, because Aether would keep a failure.
    @Override
    public Promise<SqlConnector> provision(DatabaseConnectorConfig config) {
        return Promise.success(new PooledConnector(Datasource.forMigrations(config)));
    }

    private static Result<DatabaseConnectorConfig> readNodeSettings(String section) {
        var settings = ConfigService.instance().unwrap();
        if (!settings.hasSection(section)) {
            var reason = "aether.toml has no table [" + section + "]. A datasource cannot come from resources.toml";
            return Result.failure(DatabaseConnectorError.configurationError(reason));
        }
        return settings.config(section, DatabaseConnectorConfig.class).map(config -> name(config, section));
    }

    /// Names a datasource after its table, so that two tables with the same keys do not share a pool.
    private static DatabaseConnectorConfig name(DatabaseConnectorConfig config, String section) {
        return new DatabaseConnectorConfig(Option.some(config.name().or(section)), config.type(), config.host(), config.port(),
                config.database(), config.username(), config.password(), config.poolConfig(), config.properties(),
                config.jdbcUrl(), config.r2dbcUrl(), config.asyncUrl());
    }
}
