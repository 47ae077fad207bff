package repairs;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.pragmatica.aether.deployment.schema.SchemaOrchestratorServiceInstance;
import org.pragmatica.aether.slice.kvstore.AetherKey.SchemaVersionKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaStatus;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaVersionValue;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;

/**
 * Runs a migration once, although consensus can deliver its request several times within a moment.
 *
 * <p>Aether rejects the second request, but then releases the lock of the first, so a third runs beside that.
 * Consensus can also repeat the write of MIGRATING after that of COMPLETED, and Aether then starts no slice again.
 */
public final class Migrations {
    /** A run can hang. The CLI repeats its request after 30 s, which must still release the lock. */
    private static final long SHARED_NANOS = 25_000_000_000L;
    /** When a finished run reads its status again. */
    private static final int[] CHECK_SECONDS = {2, 10, 30};
    private static final Map<String, Promise<?>> RUNS = new HashMap<>();
    private static final Map<String, Long> STARTS = new HashMap<>();

    public static synchronized Promise<?> runOnce(
        SchemaOrchestratorServiceInstance service, String datasource, SchemaVersionValue version
    ) {
        Promise<?> run = RUNS.get(datasource);
        if (run == null || run.isResolved() || System.nanoTime() - STARTS.get(datasource) > SHARED_NANOS) {
            run = service.executeMigrationFlow(datasource, version);
            RUNS.put(datasource, run);
            STARTS.put(datasource, System.nanoTime());
            run.flatMap(_ -> watchStatus(service, datasource, version));
        }
        return run;
    }

    private static Promise<?> watchStatus(SchemaOrchestratorServiceInstance service, String datasource, SchemaVersionValue version) {
        long finishedAt = System.currentTimeMillis();
        for (int seconds : CHECK_SECONDS) {
            CompletableFuture.delayedExecutor(seconds, TimeUnit.SECONDS, Runnable::run)
                .execute(() -> restoreStatus(service, datasource, version, finishedAt));
        }
        return Promise.unitPromise();
    }

    /** A later run has written its status later, and that of another release names another artifact. */
    private static void restoreStatus(
        SchemaOrchestratorServiceInstance service, String datasource, SchemaVersionValue version, long finishedAt
    ) {
        Option<?> stored = service.kvStore.get(SchemaVersionKey.schemaVersionKey(datasource));
        if (!stored.isEmpty()
            && stored.unwrap() instanceof SchemaVersionValue current
            && current.status() == SchemaStatus.MIGRATING
            && current.updatedAt() <= finishedAt
            && Objects.equals(current.artifactCoords(), version.artifactCoords())) {
            service.updateStatus(datasource, version, SchemaStatus.COMPLETED);
        }
    }
}
