package aetherinfra.lone;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.pragmatica.aether.config.AetherConfig;
import org.pragmatica.aether.config.ConfigLoader;
import org.pragmatica.aether.environment.ClusterName;
import org.pragmatica.aether.node.AetherNode;
import org.pragmatica.aether.node.AetherNodeConfig;
import org.pragmatica.aether.slice.kvstore.AetherKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.AutoHealStateValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.ClusterConfigValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.TopologyEntry;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.cluster.state.kvstore.LeaderKey;
import org.pragmatica.cluster.state.kvstore.LeaderValue;
import org.pragmatica.config.ConfigurationProvider;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.net.NodeInfo;
import org.pragmatica.dht.DHTConfig;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.io.TimeSpan;
import org.pragmatica.net.tcp.NodeAddress;
import org.pragmatica.net.tcp.TlsConfig;
import org.pragmatica.net.tcp.security.SelfSignedCertificateProvider;

/**
 * Runs Aether as a cluster of one, for a worker or for `dev`. It uses public classes only.
 *
 * <p>Aether's own main class refuses fewer than three peers. A lone node commits writes, but never elects itself.
 * This class therefore assembles the node, and commits it as the leader.
 */
public final class LoneNode {
    /** The system property that lets a stream confirm a record with one copy. A worker's disk ends with it, so it never sets this. */
    private static final String SINGLE_COPY = "aether-infra.single-copy";
    private static final TimeSpan PATIENCE = TimeSpan.timeSpan(600).seconds();

    private LoneNode() {}

    /** Needs the argument `--config=FILE`, and the variables NODE_ID, CLUSTER_PORT, MANAGEMENT_PORT and AETHER_CLUSTER_NAME. */
    public static void main(String[] arguments) {
        try {
            Path file = findSettings(arguments);
            System.setProperty(AetherNode.CONFIG_PATH_PROPERTY, file.toString());
            AetherNodeConfig config = configure(file);
            AetherNode.verifyWalBootable(config).expect("open the log of the streams");
            AetherNode.verifyStreamSegmentsBootable(config).expect("open the segments of the streams");
            AetherNode node = AetherNode.aetherNode(config).expect("assemble the node");
            Runtime.getRuntime().addShutdownHook(new Thread(() -> node.stop().await(TimeSpan.timeSpan(30).seconds())));
            node.start().await(PATIENCE).expect("start the node");
            lead(node);
            if (Boolean.getBoolean(SINGLE_COPY)) {
                confirmAlone(node);
            }
            System.out.println("The lone node leads.");
            Thread.currentThread().join();
        } catch (Throwable error) {
            System.err.println("aether-infra: the node cannot start: " + error);
            Runtime.getRuntime().halt(1);
        }
    }

    private static Path findSettings(String[] arguments) {
        var option = "--config=";
        return Stream.of(arguments).filter(each -> each.startsWith(option)).findFirst()
            .map(each -> Path.of(each.substring(option.length())).toAbsolutePath())
            .orElseThrow(() -> new IllegalArgumentException("the argument --config=FILE is missing"));
    }

    private static AetherNodeConfig configure(Path file) {
        AetherConfig settings = ConfigLoader.load(file).expect("read the settings");
        if (settings.tlsEnabled()) {
            throw new IllegalArgumentException("a lone node has no TLS on its HTTP ports, so it needs [cluster] tls = false");
        }
        settings.alerts().onPresent(alerts -> alerts.check().expect("check [alerts]"));
        var name = ClusterName.clusterName(System.getenv("AETHER_CLUSTER_NAME")).expect("parse AETHER_CLUSTER_NAME");
        NodeId self = NodeId.nodeId(System.getenv("NODE_ID")).expect("parse NODE_ID");
        var address = NodeAddress.nodeAddress("127.0.0.1", port("CLUSTER_PORT")).expect("parse CLUSTER_PORT");
        // No other process knows this secret, so the node can neither join a cluster nor be joined.
        String secret = UUID.randomUUID().toString() + UUID.randomUUID();
        var certificates = SelfSignedCertificateProvider
            .selfSignedCertificateProvider(secret.getBytes(StandardCharsets.UTF_8)).expect("derive certificates");
        var layers = ConfigurationProvider.builder();
        layers.withTomlFile(file);
        layers.withSystemProperties("aether.");
        layers.withEnvironment("AETHER_");
        return AetherNodeConfig.builder()
            .self(self)
            .coreNodes(List.of(NodeInfo.nodeInfo(self, address, Map.of("role", "core"))))
            .managementPort(port("MANAGEMENT_PORT"))
            .sliceConfig(settings.slice())
            .artifactRepo(DHTConfig.FULL)
            .coreMax(1)
            .appHttp(settings.appHttp())
            .tls(Option.empty())
            .quicTls(TlsConfig.fromProvider(certificates, self.id(), "localhost").expect("configure TLS"))
            .certificateProvider(Option.some(certificates))
            .configProvider(Option.some(layers.build()))
            .environment(Option.empty())
            .managementHttpProtocol(settings.cluster().ports().managementHttpProtocol())
            .storageConfig(settings.storage())
            .backupConfig(Option.empty())
            .membership(Option.empty())
            .streaming(settings.streaming())
            .build()
            .withClusterName(Option.some(name))
            .withStorageEncryption(settings.storageEncryption())
            .withAlerts(settings.alerts())
            .withClusterSecret(Option.some(secret));
    }

    /** Writes the record that an election would have written. */
    private static void lead(AetherNode node) throws InterruptedException {
        commit(node, new KVCommand.Put(LeaderKey.INSTANCE, LeaderValue.leaderValue(node.self(), 1)), node::isLeader);
    }

    /** Lets a stream accept a record without a second copy. */
    private static void confirmAlone(AetherNode node) throws InterruptedException {
        // A stream needs three desired core nodes, and with none the node would be surplus. Nothing may create the other two.
        var healing = AetherKey.AutoHealStateKey.SINGLETON;
        commit(node, new KVCommand.Put(healing, new AutoHealStateValue(false, "lone node", System.currentTimeMillis())),
            () -> node.kvStore().get(healing).isPresent());
        var topology = List.of(new TopologyEntry("solo", "core", 3));
        var settings = new ClusterConfigValue(Option.some("[replication]\nconfirmation_factor = 1\n"),
            System.getenv("AETHER_CLUSTER_NAME"), "1.0.0", topology, 1, 1, "solo", 1, System.currentTimeMillis());
        var key = AetherKey.ClusterConfigKey.CURRENT;
        commit(node, new KVCommand.Put(key, settings), () -> node.kvStore().get(key).isPresent());
    }

    private static void commit(AetherNode node, KVCommand command, BooleanSupplier isDone) throws InterruptedException {
        long deadline = System.nanoTime() + PATIENCE.nanos();
        while (!isDone.getAsBoolean()) {
            if (System.nanoTime() > deadline) {
                throw new IllegalStateException("The node has not committed " + command);
            }
            node.apply(List.of(command)).await(PATIENCE);
            Thread.sleep(100);
        }
    }

    private static int port(String variable) {
        return Integer.parseInt(System.getenv(variable));
    }
}
