package repairs;

import java.util.HashMap;
import java.util.Map;
import org.pragmatica.aether.deployment.schema.SchemaOrchestratorServiceInstance;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaVersionValue;
import org.pragmatica.lang.Promise;

/**
 * Runs a migration once, although consensus can deliver its request several times within a moment.
 *
 * <p>Aether rejects the second request, but then releases the lock of the first, so a third runs beside that.
 */
public final class Migrations {
    /** A run can hang. The CLI repeats its request after 30 s, which must still release the lock. */
    private static final long SHARED_NANOS = 25_000_000_000L;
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
        }
        return run;
    }
}
