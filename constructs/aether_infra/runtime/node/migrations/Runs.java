package aetherinfra.migrations;

import aetherinfra.repairs.Linker;
import module java.base;
import org.pragmatica.aether.deployment.cluster.fsm.ClusterDeploymentContext;
import org.pragmatica.aether.deployment.cluster.fsm.ClusterDeploymentState.Active;
import org.pragmatica.aether.resource.db.DatabaseConnectorConfig;
import org.pragmatica.aether.resource.db.DatabaseType;
import org.pragmatica.aether.resource.db.DatasourceConnectionProvider;
import org.pragmatica.aether.slice.blueprint.MigrationEntry;
import org.pragmatica.aether.slice.kvstore.AetherKey.SchemaVersionKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaStatus;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaVersionValue;
import org.pragmatica.cluster.state.kvstore.KVCommand.LeaderTransaction;
import org.pragmatica.cluster.state.kvstore.KVCommand.Mutation;
import org.pragmatica.cluster.state.kvstore.LeaderKey;
import org.pragmatica.cluster.state.kvstore.LeaderValue;
import org.pragmatica.config.ConfigService;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.io.TimeSpan;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/// Runs the migrations that a release requests for PostgreSQL, even if the leader is lost or is busy with an earlier request.
///
/// Aether's lock outlives a killed leader, whose request then stays `MIGRATING` forever. Aether also drops a request that arrives
/// during a run, and overwrites it with that run's result. Here, a request stays `PENDING` until it has a result, so Aether passes
/// it to each new leader. The lock is the database's, which ends with its connection.
public final class Runs {
    private static final MethodHandle LOAD_SCRIPTS = Linker.privateMethod(
        Linker.privateClass("org.pragmatica.aether.deployment.schema.SchemaOrchestratorServiceInstance"),
        "resolveMigrationScripts", Promise.class, String.class, SchemaVersionValue.class);
    private static final int LOAD_ATTEMPTS = 4;
    private static final Duration PAUSE = Duration.ofSeconds(5);
    private static final int MAX_CAUSE_LENGTH = 2000;
    private static final Map<String, Executor> QUEUES = new ConcurrentHashMap<>();

    private final Logger log = LoggerFactory.getLogger(Runs.class);
    private final ClusterDeploymentContext node;
    private final SchemaVersionKey key;

    private Runs(ClusterDeploymentContext node, String datasource) {
        this.node = node;
        this.key = new SchemaVersionKey(datasource);
    }

    /// Returns whether Aether must run the migrations itself, because the datasource has another type.
    public static boolean handleSchemaPending(Active leader, String datasource) {
        var config = ConfigService.instance().unwrap().config(datasource, DatabaseConnectorConfig.class);
        if (config.isSuccess() && config.unwrap().effectiveType() != DatabaseType.POSTGRESQL) {
            return true;
        }
        QUEUES.computeIfAbsent(datasource, _ -> Executors.newSingleThreadExecutor(Thread.ofPlatform().name("migrations").daemon().factory()))
            .execute(new Runs(leader.ctx(), datasource)::runLatestRequest);
        return false;
    }

    private void runLatestRequest() {
        var request = readRequest();
        if (request == null || request.status() != SchemaStatus.PENDING) {
            return;
        }
        var result = run(request);
        // A write can be lost during an election. Consensus rejects this one unless both the request and the leader are unchanged.
        for (var leader = readOwnLeadership(); leader != null && request.equals(readRequest()); leader = readOwnLeadership()) {
            var change = new Mutation(key, Option.some(request), Option.some(result));
            var write = new LeaderTransaction(key, UUID.randomUUID().toString(), leader, List.of(), List.of(change));
            node.cluster().apply(List.of(write)).await(TimeSpan.fromDuration(PAUSE));
            if (request.equals(readRequest())) {
                LockSupport.parkNanos(PAUSE.toNanos());
            }
        }
    }

    /// Returns the request's record with the result. The cause of a failure follows the last script's name, on a new line.
    private SchemaVersionValue run(SchemaVersionValue request) {
        var status = SchemaStatus.COMPLETED;
        var text = request.lastMigration().lines().findFirst().orElse("");
        var connectors = DatasourceConnectionProvider.datasourceConnectionProvider();
        log.info("Running the migrations of {} for [{}]", request.artifactCoords(), key.datasourceName());
        try {
            var scripts = Scripts.parse(loadScripts(request));
            new Scripts(Session.await(connectors.connector(key.datasourceName())), scripts, node.self().id()).applyAll();
        } catch (Throwable error) { // Without a result, the application would wait forever.
            var cause = error instanceof MigrationError ? error.getMessage() : error.toString();
            log.error("The migrations of [{}] have failed: {}", key.datasourceName(), cause);
            status = SchemaStatus.FAILED;
            text += "\n" + cause.substring(0, Math.min(cause.length(), MAX_CAUSE_LENGTH));
        }
        connectors.releaseAll();
        return SchemaVersionValue.schemaVersionValue(
            key.datasourceName(), request.currentVersion(), text, status, request.artifactCoords(), request.owningBlueprint());
    }

    /// The repository can be unavailable for a moment after a node is lost.
    @SuppressWarnings("unchecked")
    private List<MigrationEntry> loadScripts(SchemaVersionValue request) throws Throwable {
        for (int attempt = 1; ; attempt++) {
            var files = ((Promise<List<MigrationEntry>>) LOAD_SCRIPTS.invoke(node.schemaOrchestrator(), key.datasourceName(), request)).await();
            if (files.isSuccess() || attempt == LOAD_ATTEMPTS) {
                return Session.unwrap(files);
            }
            Thread.sleep(PAUSE);
        }
    }

    private SchemaVersionValue readRequest() {
        return node.kvStore().getTyped(key, SchemaVersionValue.class).or(null);
    }

    /// Returns null if another node leads.
    private LeaderValue readOwnLeadership() {
        var leader = node.kvStore().getTyped(LeaderKey.INSTANCE, LeaderValue.class).or(null);
        return leader != null && leader.leader().equals(node.self()) ? leader : null;
    }
}
