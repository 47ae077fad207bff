import java.util.*;
import java.util.function.BooleanSupplier;

/** Connects consensus engines on one thread. A seed chooses which connection delivers its next message. */
public final class Simulation {
    public interface Node {
        /** Returns whether the write has been confirmed. */
        BooleanSupplier submit(String write);

        int countApplied(String write);

        String describeHistory();

        boolean isActive();

        void receive(byte[] message);

        void fireTimer(String name) throws Exception;
    }

    public final Queue<Runnable> tasks = new ArrayDeque<>();
    public final Node[] nodes;
    /** These nodes have no connections. */
    public final Set<Integer> stopped = new HashSet<>();
    final Random random;
    private final Map<String, Queue<Runnable>> connections = new TreeMap<>();
    private final Set<Queue<Runnable>> held = Collections.newSetFromMap(new IdentityHashMap<>());

    Simulation(int size, int seed) {
        nodes = new Node[size];
        random = new Random(seed);
    }

    /** A message that is on its way to a node does not reach its successor. */
    public void send(int sender, int receiver, byte[] message) {
        if (stopped.contains(sender) || stopped.contains(receiver)) {
            return;
        }
        Node node = nodes[receiver];
        connections.computeIfAbsent(sender + " " + receiver, _ -> new ArrayDeque<>()).add(() -> node.receive(message));
    }

    /** Until the next call, about this share of the connections delivers nothing. */
    void holdConnections(double share) {
        held.clear();
        connections.values().stream().filter(_ -> random.nextDouble() < share).forEach(held::add);
    }

    void form() throws Exception {
        for (Node node : nodes) {
            node.fireTimer("synchronize");
        }
        deliverAll();
    }

    void deliverAll() throws Exception {
        for (int round = 0; round < 3; round++) {
            deliver(2000);
            for (Node node : nodes) {
                node.fireTimer("checkPhaseStall");
            }
        }
    }

    void deliver(int messages) {
        runTasks();
        for (int delivered = 0; delivered < messages; delivered++) {
            var busy = connections.values().stream().filter(queue -> !queue.isEmpty() && !held.contains(queue)).toList();
            if (busy.isEmpty()) {
                return;
            }
            busy.get(random.nextInt(busy.size())).remove().run();
            runTasks();
        }
    }

    private void runTasks() {
        while (!tasks.isEmpty()) {
            tasks.remove().run();
        }
    }
}
