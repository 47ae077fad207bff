package repairs.migrations;

import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.pragmatica.aether.deployment.cluster.ClusterDeploymentManager.ClusterDeploymentState.Active;
import org.pragmatica.aether.deployment.schema.SchemaOrchestratorServiceInstance;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.DatabaseType;
import org.pragmatica.aether.resource.db.DatasourceConnectionProvider;
import org.pragmatica.aether.slice.kvstore.AetherKey.SchemaMigrationLockKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.SchemaVersionKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaStatus;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaVersionValue;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;

/**
 * Runs the migrations that a release requests, even if the leader is lost or is still busy with an earlier request.
 *
 * <p>Aether's lock outlives a killed leader by five minutes, during which Aether drops requests and starts no slice. With
 * PostgreSQL, {@link Scripts} takes a lock that ends with its connection, so Aether's lock is ignored.
 */
public final class Runs {
    /** The delays after which a finished run tries to start the waiting request. The run may need a while to free its locks. */
    private static final int[] RETRY_SECONDS = {2, 10, 30};

    public static boolean isLockHeld(SchemaOrchestratorServiceInstance service, SchemaMigrationLockKey key) {
        return !isPostgres(key.datasourceName()) && service.isLockHeld(key);
    }

    /** Adds a datasource with unfinished migrations to the list of those that a new leader migrates again. */
    public static void collectStalled(Active leader, SchemaVersionValue request, List<String> datasources) {
        boolean isUnfinished = request.status() == SchemaStatus.PENDING || request.status() == SchemaStatus.MIGRATING;
        if (isUnfinished && isPostgres(request.datasourceName())) {
            datasources.add(request.datasourceName());
        } else {
            leader.collectStalledMigration(request, datasources);
        }
    }

    /** Keeps a run from overwriting the status of a newer request, and then starts that request. Aether would drop it. */
    public static Promise<?> updateStatus(
        SchemaOrchestratorServiceInstance service, String datasource, SchemaVersionValue request, SchemaStatus status
    ) {
        Option<?> stored = service.kvStore.get(SchemaVersionKey.schemaVersionKey(datasource));
        boolean isReplaced = !stored.isEmpty()
            && stored.unwrap() instanceof SchemaVersionValue latest
            && !Objects.equals(latest.artifactCoords(), request.artifactCoords());
        if (!isReplaced) {
            return service.updateStatus(datasource, request, status);
        }
        if (status != SchemaStatus.MIGRATING) {
            for (int seconds : RETRY_SECONDS) {
                CompletableFuture.delayedExecutor(seconds, TimeUnit.SECONDS, Runnable::run)
                    .execute(() -> service.migrateIfNeeded(datasource));
            }
        }
        return Promise.unitPromise();
    }

    private static boolean isPostgres(String datasource) {
        Result<?> config = DatasourceConnectionProvider.loadFromConfigService(datasource, DatabaseConnectorConfig.class);
        return !config.isFailure() && ((DatabaseConnectorConfig) config.unwrap()).effectiveType() == DatabaseType.POSTGRESQL;
    }
}
