import static org.pragmatica.lang.io.TimeSpan.timeSpan;

import java.util.*;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.function.BooleanSupplier;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.node.NodeCodecs;
import org.pragmatica.aether.slice.kvstore.AetherKey.*;
import org.pragmatica.cluster.state.kvstore.KVCommand;
import org.pragmatica.consensus.*;
import org.pragmatica.consensus.net.ClusterNetwork;
import org.pragmatica.consensus.net.NodeInfo;
import org.pragmatica.consensus.rabia.*;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Asynchronous.*;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.*;
import org.pragmatica.consensus.topology.QuorumStateNotification;
import org.pragmatica.consensus.topology.TopologyManager;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.Unit;
import org.pragmatica.serialization.FrameworkCodecs;
import org.pragmatica.serialization.SliceCodec;

/** Aether's consensus engine and its codec in a `Simulation`. Its state is the list of the writes that it has applied. */
@SuppressWarnings({"rawtypes", "unchecked"})
public final class SimulatedNode implements Simulation.Node, StateMachine<Command> {
    private static final SliceCodec CODEC = NodeCodecs.nodeCodecs(FrameworkCodecs.frameworkCodecs());

    private final List<Command> applied = new ArrayList<>();
    private final Simulation simulation;
    private final int number;
    private final RabiaEngine<Command> engine;

    public SimulatedNode(Simulation simulation, int number) throws Exception {
        this.simulation = simulation;
        this.number = number;
        int size = simulation.nodes.length;
        var topology = Lab.fake(TopologyManager.class, Map.of("self", _ -> NodeInfo.nodeInfo(idOf(number), null), "clusterSize", _ -> size));
        var network = Lab.fake(ClusterNetwork.class, Map.of(
            "connectedNodeCount", _ -> size - 1 - simulation.stopped.size(),
            "send", arguments -> send(arguments[0], arguments[1]),
            "broadcast", arguments -> send(null, arguments[0])));
        var never = timeSpan(1).days();
        var config = ProtocolConfig.consensusConfig(never, never);
        engine = new RabiaEngine<>(topology, network, this, config, null, false, RabiaPersistence.inMemory(), never);
        var executor = RabiaEngine.class.getDeclaredField("executor");
        executor.setAccessible(true);
        executor.set(engine, new ScheduledThreadPoolExecutor(0) {
            public void execute(Runnable task) {
                simulation.tasks.add(task);
            }
        });
        engine.quorumState(QuorumStateNotification.established());
    }

    private static NodeId idOf(int number) {
        return new NodeId("node-" + number);
    }

    /** "instance NODE VERSION" and "routes NODE VERSION" are the removals of a stopping slice. Other text names a setting. */
    private static Command parse(String write) {
        String[] words = write.split(" ");
        if (words.length == 1) {
            return new KVCommand.Remove<>(ConfigKey.forKey(write));
        }
        NodeId node = idOf(Integer.parseInt(words[1]));
        Artifact slice = Artifact.artifact("com.example:store:" + words[2]).unwrap();
        return new KVCommand.Remove<>(words[0].equals("routes") ? new NodeRoutesKey(node, slice) : new NodeArtifactKey(node, slice));
    }

    public BooleanSupplier submit(String write) {
        return engine.apply(List.of(parse(write)))::isResolved;
    }

    public int countApplied(String write) {
        return Collections.frequency(applied, parse(write));
    }

    public String describeHistory() {
        return applied.toString();
    }

    public boolean isActive() {
        return engine.isActive();
    }

    public void fireTimer(String name) throws Exception {
        var method = RabiaEngine.class.getDeclaredMethod(name);
        method.setAccessible(true);
        method.invoke(engine);
    }

    private Unit send(Object receiver, Object message) {
        byte[] bytes = CODEC.encode(message);
        for (int peer = 0; peer < simulation.nodes.length; peer++) {
            if (peer != number && (receiver == null || receiver.equals(idOf(peer)))) {
                simulation.send(number, peer, bytes);
            }
        }
        return Unit.unit();
    }

    public void receive(byte[] bytes) {
        Object message = CODEC.decode(bytes);
        switch (message) {
            case NewBatch batch -> engine.handleNewBatch(batch);
            case Propose proposal -> engine.processPropose(proposal);
            case VoteRound1 vote -> engine.processVoteRound1(vote);
            case VoteRound2 vote -> engine.processVoteRound2(vote);
            case Decision decision -> engine.processDecision(decision);
            case SyncRequest request -> engine.handleSyncRequest(request);
            default -> engine.processSyncResponse((SyncResponse) message);
        }
    }

    public <R> R process(Command write) {
        applied.add(write);
        return (R) write;
    }

    public Result<byte[]> makeSnapshot() {
        return Result.success(CODEC.encode(List.copyOf(applied)));
    }

    public Result<Unit> restoreSnapshot(byte[] snapshot) {
        applied.clear();
        applied.addAll(CODEC.<List<Command>>decode(snapshot));
        return Result.unitResult();
    }

    public Unit reset() {
        applied.clear();
        return Unit.unit();
    }
}
