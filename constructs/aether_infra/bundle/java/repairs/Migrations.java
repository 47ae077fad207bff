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
 * <p>Aether rejects the second request, but then frees the first request's lock, so a third request runs concurrently.
 * Consensus can also repeat the write of MIGRATING after COMPLETED, and Aether then no longer starts any slice.
 */
public final class Migrations {
    /** How long repeated requests share a run. If a run hangs, the CLI's retry after 30 s must reach Aether to free the lock. */
    private static final long SHARED_NANOS = 25_000_000_000L;
    /** The delays after which a finished run checks that its status has not returned to MIGRATING. */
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

    /** Writes COMPLETED again if a repeated write has undone it. The status of a later run or of another release stays. */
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
