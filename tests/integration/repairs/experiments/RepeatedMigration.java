import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.atomic.AtomicInteger;
import org.pragmatica.aether.deployment.schema.SchemaOrchestratorService;
import org.pragmatica.aether.slice.kvstore.AetherKey;
import org.pragmatica.aether.slice.kvstore.AetherValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaStatus;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaVersionValue;
import org.pragmatica.cluster.node.ClusterNode;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.KVStore;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;

/** The leader gets a request three times before its lock has committed, and later that of the next release. */
final class RepeatedMigration implements Callable<Map<String, Number>> {
    private final Promise<List<Object>> commit = Promise.promise();
    private final AtomicInteger runs = new AtomicInteger();

    @SuppressWarnings("unchecked")
    public Map<String, Number> call() throws Exception {
        var pending = SchemaVersionValue.schemaVersionValue("database", 1, "V001__orders.sql", SchemaStatus.PENDING);
        var state = new KVStore<AetherKey, AetherValue>(null, null, null) {
            public Option<AetherValue> get(AetherKey key) {
                return key instanceof AetherKey.SchemaVersionKey ? Option.some(pending) : Option.none();
            }
        };
        var cluster = Lab.fake(ClusterNode.class, Map.of("apply", arguments -> write((List<?>) arguments[0])));
        var service = SchemaOrchestratorService.schemaOrchestratorService(cluster, state, null, null, null, null, new NodeId("a"));
        for (int delivery = 0; delivery < 3; delivery++) {
            service.migrateIfNeeded("database");
            Thread.sleep(500);
        }
        commit.succeed(List.of());
        Lab.waitFor(3, () -> runs.get() > 1);
        int firstRuns = runs.getAndSet(0);
        service.migrateIfNeeded("database").await();
        return Map.of("runs", firstRuns, "next_runs", runs.get());
    }

    private Promise<List<Object>> write(List<?> commands) {
        if (commands.getFirst() instanceof KVCommand.Put<?, ?> put
            && put.value() instanceof SchemaVersionValue version && version.status() == SchemaStatus.MIGRATING) {
            runs.incrementAndGet();
        }
        return commit;
    }
}
