import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.BooleanSupplier;
import org.pragmatica.aether.config.AetherConfig;
import org.pragmatica.aether.config.BackupConfig;
import org.pragmatica.aether.config.ConfigLoader;
import org.pragmatica.aether.environment.ClusterName;
import org.pragmatica.aether.node.AetherNode;
import org.pragmatica.aether.node.AetherNodeConfig;
import org.pragmatica.aether.slice.kvstore.AetherKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.ClusterConfigValue;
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
 * Runs Aether 1.0.0-rc4 as a cluster of one, which starts much sooner than three nodes. It uses public classes only.
 *
 * <p>Aether's own main class refuses fewer than three peers. A lone node commits writes, but never elects itself.
 * This class therefore assembles the node, and commits it as the leader.
 */
public final class LoneNode {
    private static final TimeSpan PATIENCE = TimeSpan.timeSpan(120).seconds();

    private LoneNode() {}

    public static void main(String[] arguments) {
        try {
            Path file = Path.of(arguments[0].replaceFirst("^--config=", "")).toAbsolutePath();
            System.setProperty(AetherNode.CONFIG_PATH_PROPERTY, file.toString());
            AetherNode node = AetherNode.aetherNode(configure(file)).expect("assemble the node");
            Runtime.getRuntime().addShutdownHook(new Thread(() -> node.stop().await(TimeSpan.timeSpan(30).seconds())));
            node.start().await(PATIENCE).expect("start the node");
            lead(node);
            confirmAlone(node);
            System.out.println("The lone node leads.");
            Thread.currentThread().join();
        } catch (Throwable error) {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        }
    }

    private static AetherNodeConfig configure(Path file) {
        AetherConfig settings = ConfigLoader.load(file).expect("read the settings");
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
            .coreNodes(List.of(NodeInfo.nodeInfo(self, address, Map.of(NodeInfo.LABEL_ROLE, "core"))))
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
            .backupConfig(Option.some(settings.backup()).filter(BackupConfig::enabled))
            .membership(Option.empty())
            .streaming(settings.streaming())
            .build()
            .withClusterName(ClusterName.maybeClusterName(System.getenv("AETHER_CLUSTER_NAME")))
            .withClusterSecret(Option.some(secret));
    }

    /** Writes the record that an election would have written. */
    @SuppressWarnings({"unchecked", "rawtypes"})
    private static void lead(AetherNode node) throws InterruptedException {
        commit(node, new KVCommand.Put(LeaderKey.INSTANCE, LeaderValue.leaderValue(node.self(), 1)), node::isLeader);
    }

    /** Lets a stream accept a record without a second copy. */
    private static void confirmAlone(AetherNode node) throws InterruptedException {
        var settings = new ClusterConfigValue(Option.some("[replication]\nconfirmation_factor = 1\n"),
            System.getenv("AETHER_CLUSTER_NAME"), "1.0.0", List.of(), 1, 1, "solo", 1, System.currentTimeMillis());
        var key = AetherKey.ClusterConfigKey.CURRENT;
        commit(node, new KVCommand.Put<>(key, settings), () -> node.kvStore().get(key).isPresent());
    }

    private static void commit(AetherNode node, KVCommand<AetherKey> command, BooleanSupplier isDone) throws InterruptedException {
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
