import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.pragmatica.consensus.rabia.RabiaProtocolMessage.Synchronous.VoteRound2;
import org.pragmatica.lang.Promise;
import org.pragmatica.messaging.StreamType;

/// Runs the scenario that its argument names, and prints lines of the form `RESULT name number`.
public final class Scenarios {
    /// A write takes about 30 messages on three nodes, and 100 on five.
    private static final int MESSAGES = 5_000;

    private static final int LATER_WRITES = 20;
    private static final int REPLACEMENTS = 3;

    private final Random random;
    private final Network network;
    private final List<String> voters;

    private Scenarios(long seed, int size) {
        random = new Random(seed);
        network = new Network(random);
        voters = IntStream.rangeClosed(1, size).mapToObj(number -> "node-" + number).toList();
        voters.forEach(name -> network.add(name, voters));
    }

    static void main(String[] arguments) {
        var status = 1;
        try {
            switch (arguments[0]) {
                case "equal-writes" -> new Scenarios(0, 3).submitEqualWrites();
                case "late-announcement" -> new Scenarios(0, 3).announceAfterSnapshot();
                case "replacements" -> replaceInManyClusters(Integer.parseInt(arguments[1]));
                default -> throw new IllegalArgumentException(arguments[0]);
            }
            status = 0;
        } catch (RuntimeException error) {
            error.printStackTrace();
        } finally {
            Runtime.getRuntime().halt(status); // The engines' threads would keep the JVM alive.
        }
    }

    /// Both survivors of a leader propose the same successor, the second one just before it sees the first commit.
    private void submitEqualWrites() {
        start(voters);
        network.kill(node(1));
        node(2).write("elect the successor");
        network.run(MESSAGES, (stream, message) -> stream.to().equals("node-3") && message instanceof VoteRound2);
        node(3).write("elect the successor");
        network.run(MESSAGES);
        reportLaterWrites(node(2));
    }

    /// A node starts late, and its snapshot overtakes the announcement of a write. Then another node dies.
    private void announceAfterSnapshot() {
        start(voters.subList(0, 2));
        node(1).write("elect the successor");
        node(3).start();
        network.run(MESSAGES, (stream, _) -> stream.to().equals("node-3") || stream.from().equals("node-3"));
        network.run(MESSAGES, (stream, _) -> stream.to().equals("node-3") && stream.type() != StreamType.SYNC);
        network.run(MESSAGES);
        network.kill(node(1));
        reportLaterWrites(node(2));
    }

    private void reportLaterWrites(Node writer) {
        var writes = IntStream.range(0, LATER_WRITES).mapToObj(number -> "write " + number).toList();
        writes.forEach(writer::write);
        var isQuiet = settle();
        report("spins", isQuiet ? 0 : 1);
        report("stuck", writes.stream().filter(text -> !writer.applied.contains(text)).count());
        report("positions", writer.position());
    }

    private static void replaceInManyClusters(int count) {
        var outcomes = new ArrayList<Outcome>();
        for (var seed = 0; seed < count; seed++) {
            var cluster = new Scenarios(seed, seed % 4 == 3 ? 5 : 3);
            var outcome = cluster.replaceNodes();
            if (outcome != Outcome.HEALTHY) {
                System.out.println("seed " + seed + ": " + outcome);
            }
            outcomes.add(outcome);
            List.copyOf(cluster.network.nodes.values()).forEach(cluster.network::kill);
        }
        for (var outcome : Outcome.values()) {
            report(outcome.name().toLowerCase(), Collections.frequency(outcomes, outcome));
        }
    }

    private enum Outcome { HEALTHY, STALLED, DIVERGED, REPEATED }

    /// Kills and replaces random nodes during writes, while messages are reordered and lost.
    private Outcome replaceNodes() {
        start(voters);
        for (var round = 0; round < REPLACEMENTS; round++) {
            writeAtRandom("before " + round);
            network.kill(anyNode());
            var writes = writeAtRandom("degraded " + round);
            if (!settle() || !writes.stream().allMatch(Promise::isResolved)) {
                return Outcome.STALLED;
            }
            var survivor = anyNode();
            var newcomer = network.add("newcomer-" + round, voters);
            newcomer.start();
            writeAtRandom("joining " + round);
            survivor.requestVoters(List.copyOf(network.nodes.keySet()));
            writeAtRandom("changing " + round);
            if (!settle() || !newcomer.engine.isActive() || !survivor.voters().contains(newcomer.name)) {
                return Outcome.STALLED;
            }
        }
        if (network.nodes.values().stream().map(node -> node.applied).distinct().count() > 1) {
            return Outcome.DIVERGED;
        }
        var unique = anyNode().applied.stream().filter(text -> text.startsWith("unique")).toList();
        return unique.stream().distinct().count() < unique.size() ? Outcome.REPEATED : Outcome.HEALTHY;
    }

    /// Half of the writes are equal. Some messages are still in flight afterwards.
    private List<Promise<?>> writeAtRandom(String label) {
        var writes = new ArrayList<Promise<?>>();
        for (var number = 0; number < 6; number++) {
            writes.add(anyNode().write(random.nextBoolean() ? "equal " + label : "unique " + label + " " + number));
            for (var step = random.nextInt(25); step > 0; step--) {
                disturb();
                network.run(1);
            }
        }
        return writes;
    }

    private void disturb() {
        switch (random.nextInt(20)) {
            case 0 -> network.loseMessage();
            case 1 -> anyNode().fireTimers();
            default -> {}
        }
    }

    /// Lets time pass. Returns false if the nodes never stop sending.
    private boolean settle() {
        for (var round = 0; round < 5; round++) {
            if (!network.run(MESSAGES)) {
                return false;
            }
            network.nodes.values().forEach(Node::fireTimers);
        }
        return network.run(MESSAGES);
    }

    private void start(List<String> names) {
        names.forEach(name -> network.nodes.get(name).start());
        for (var round = 0; round < 2; round++) {
            network.run(MESSAGES);
            names.forEach(name -> network.nodes.get(name).fireTimers());
        }
        network.run(MESSAGES);
    }

    private Node node(int number) {
        return network.nodes.get("node-" + number);
    }

    private Node anyNode() {
        return List.copyOf(network.nodes.values()).get(random.nextInt(network.nodes.size()));
    }

    private static void report(String name, long value) {
        System.out.println("RESULT " + name + " " + value);
    }
}
