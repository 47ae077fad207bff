import io.netty.buffer.ByteBuf;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Collectors;
import org.pragmatica.consensus.Command;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.consensus.ProtocolMessage;
import org.pragmatica.consensus.StateMachine;
import org.pragmatica.consensus.net.ClusterNetwork;
import org.pragmatica.consensus.net.NodeInfo;
import org.pragmatica.consensus.rabia.ClusterConfig;
import org.pragmatica.consensus.rabia.ConsensusMetrics;
import org.pragmatica.consensus.rabia.Phase;
import org.pragmatica.consensus.rabia.ProtocolConfig;
import org.pragmatica.consensus.rabia.RabiaEngine;
import org.pragmatica.consensus.rabia.RabiaPersistence;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Asynchronous;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous;
import org.pragmatica.consensus.topology.ClusterStateNotification;
import org.pragmatica.consensus.topology.TopologyManager;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.Unit;
import org.pragmatica.lang.io.TimeSpan;
import org.pragmatica.net.tcp.NodeAddress;
import org.pragmatica.serialization.Serializer;

/// Aether's real consensus engine. Its state is the list of its writes, and its timers fire only in [#fireTimers].
final class Node {
    record Write(String text) implements Command {}

    private static final TimeSpan NEVER = TimeSpan.timeSpan(1).hours();

    final String name;
    final RabiaEngine<Write> engine;
    final List<String> applied = new ArrayList<>();

    private final ThreadPoolExecutor executor;

    Node(String name, List<String> voters, Network network) {
        this.name = name;
        var config = new ProtocolConfig(NEVER, NEVER, 100, 1000, NEVER, NEVER, Option.none());
        engine = new RabiaEngine<>(
                fakeTopology(voters),
                fakeTransport(network),
                new Log(),
                config,
                ConsensusMetrics.noop(),
                false,
                RabiaPersistence.inMemory(),
                NEVER);
        executor = (ThreadPoolExecutor) readField("executor");
        if (!voters.contains(name)) {
            engine.authorizeObservation();
        }
    }

    /// The node asks the others for a snapshot, and then takes part.
    void start() {
        engine.clusterState(ClusterStateNotification.active());
        awaitIdle();
    }

    Promise<?> write(String text) {
        var result = engine.apply(List.of(new Write(text)));
        awaitIdle();
        return result;
    }

    void requestVoters(List<String> names) {
        engine.reconfigure(ClusterConfig.clusterConfig(names.stream().map(NodeId::new).toList()).unwrap());
        awaitIdle();
    }

    List<String> voters() {
        return engine.voterConfiguration().unwrap().members().stream().map(NodeId::id).toList();
    }

    long position() {
        return phase().value();
    }

    /// Does what the engine does when it has waited for a few seconds.
    void fireTimers() {
        call("checkPhaseStall");
        call("probeQuietSlot");
        if (!engine.isActive() && !engine.isObserving()) {
            call("doSynchronize");
        }
        call("decisionGapExpired", phase());
        awaitIdle();
    }

    @SuppressWarnings("unchecked")
    void receive(ProtocolMessage message) {
        switch (message) {
            case Synchronous.Propose<?> each -> engine.processPropose((Synchronous.Propose<Write>) each);
            case Synchronous.VoteRound1 each -> engine.processVoteRound1(each);
            case Synchronous.VoteRound2 each -> engine.processVoteRound2(each);
            case Synchronous.Decision<?> each -> engine.processDecision((Synchronous.Decision<Write>) each);
            case Synchronous.SyncResponse<?> each -> engine.processSyncResponse((Synchronous.SyncResponse<Write>) each);
            case Asynchronous.NewBatch<?> each -> engine.handleNewBatch(each);
            case Asynchronous.ReconfigurationRequest each -> engine.reconfigurationRequest(each);
            case Asynchronous.RoundRequest each -> engine.handleRoundRequest(each);
            case Asynchronous.SyncRequest each -> engine.handleSyncRequest(each);
            default -> throw new IllegalArgumentException(message.toString());
        }
    }

    /// A task of the engine can queue further tasks.
    void awaitIdle() {
        var isIdle = false;
        while (!isIdle) {
            isIdle = onEngineThread(() -> executor.getQueue().isEmpty());
        }
    }

    private Phase phase() {
        return (Phase) ((AtomicReference<?>) readField("currentPhase")).get();
    }

    private Object readField(String field) {
        try {
            var declared = RabiaEngine.class.getDeclaredField(field);
            declared.setAccessible(true);
            return declared.get(engine);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    private void call(String method, Phase... arguments) {
        onEngineThread(() -> {
            var types = arguments.length == 0 ? new Class<?>[0] : new Class<?>[] {Phase.class};
            var declared = RabiaEngine.class.getDeclaredMethod(method, types);
            declared.setAccessible(true);
            return declared.invoke(engine, (Object[]) arguments);
        });
    }

    private <T> T onEngineThread(Callable<T> task) {
        try {
            return executor.submit(task).get();
        } catch (Exception error) {
            throw new IllegalStateException(error);
        }
    }

    private TopologyManager fakeTopology(List<String> voters) {
        return fake(TopologyManager.class, (_, method, _) -> switch (method.getName()) {
            case "self" -> NodeInfo.nodeInfo(new NodeId(name), new NodeAddress("localhost", 8090));
            case "coreNodes" -> voters.stream().map(NodeId::new).collect(Collectors.toSet());
            case "isConsensusMember", "isStateTransferPeer" -> true;
            default -> throw new UnsupportedOperationException(method.getName());
        });
    }

    private ClusterNetwork fakeTransport(Network network) {
        return fake(ClusterNetwork.class, (_, method, arguments) -> switch (method.getName()) {
            case "send" -> {
                network.send(name, ((NodeId) arguments[0]).id(), (ProtocolMessage) arguments[1]);
                yield Unit.unit();
            }
            case "connectedPeers" -> network.nodes.keySet().stream().map(NodeId::new).collect(Collectors.toSet());
            case "validateOutboundMessage" -> Result.unitResult();
            default -> throw new UnsupportedOperationException(method.getName());
        });
    }

    private static <T> T fake(Class<T> type, InvocationHandler handler) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, handler));
    }

    private final class Log implements StateMachine<Write>, Serializer {
        @Override
        public <R> List<R> process(Batch<Write> batch) {
            batch.commands().forEach(write -> applied.add(write.text()));
            return List.of();
        }

        @Override
        public Result<byte[]> makeSnapshot() {
            return Result.success(String.join("\n", applied).getBytes(StandardCharsets.UTF_8));
        }

        @Override
        public Result<Unit> restoreSnapshot(byte[] snapshot) {
            applied.clear();
            applied.addAll(new String(snapshot, StandardCharsets.UTF_8).lines().toList());
            return Result.unitResult();
        }

        @Override
        public Unit reset() {
            return Unit.unit();
        }

        @Override
        public Serializer serializer() {
            return this;
        }

        @Override
        public <T> void write(ByteBuf buffer, T commands) {
            buffer.writeCharSequence(commands.toString(), StandardCharsets.UTF_8);
        }
    }
}
