import java.util.*;
import java.util.concurrent.Callable;

/** Counts the schedules after which a quorum of consensus engines runs, but confirms no write. */
final class HungRounds implements Callable<Map<String, Number>> {
    private static final int SEEDS = Integer.getInteger("seeds", 100);

    private Simulation simulation;
    private Simulation.Node[] nodes;
    private int quorum;

    public Map<String, Number> call() throws Exception {
        int afterOutage = 0;
        int afterLag = 0;
        for (int seed = 0; seed < SEEDS; seed++) {
            form(seed);
            loseAndRegainQuorum();
            afterOutage += acceptsWrites() ? 0 : 1;
            form(seed);
            lagAndLoseMinority();
            afterLag += acceptsWrites() ? 0 : 1;
        }
        return Map.of("after_outage", afterOutage, "after_lag", afterLag);
    }

    private void form(int seed) throws Exception {
        simulation = new Simulation(seed % 2 == 0 ? 3 : 5, seed);
        nodes = simulation.nodes;
        quorum = nodes.length / 2 + 1;
        for (int number = 0; number < nodes.length; number++) {
            nodes[number] = new SimulatedNode(simulation, number);
        }
        simulation.form();
        nodes[0].submit("first");
        simulation.deliverAll();
    }

    /** The survivors vote while the other nodes are away. One of those returns. */
    private void loseAndRegainQuorum() throws Exception {
        stopFrom(quorum - 1);
        for (int write = 0; write < 5; write++) {
            nodes[0].submit("outage" + simulation.random.nextInt());
            simulation.deliverAll();
        }
        simulation.stopped.remove(quorum - 1);
        nodes[quorum - 1] = new SimulatedNode(simulation, quorum - 1);
        nodes[quorum - 1].fireTimer("synchronize");
        simulation.deliverAll();
    }

    /** Some connections lag, so that decisions overtake each other. No message is lost. */
    private void lagAndLoseMinority() throws Exception {
        for (int write = 0; write < 6; write++) {
            simulation.holdConnections(0.4);
            nodes[simulation.random.nextInt(nodes.length)].submit("lag" + write);
            simulation.deliver(simulation.random.nextInt(8 * nodes.length * nodes.length));
        }
        simulation.holdConnections(0);
        simulation.deliverAll();
        stopFrom(quorum);
    }

    private void stopFrom(int first) {
        for (int number = first; number < nodes.length; number++) {
            simulation.stopped.add(number);
        }
    }

    private boolean acceptsWrites() throws Exception {
        var isConfirmed = nodes[0].submit("last");
        for (int attempt = 0; attempt < 10; attempt++) {
            simulation.deliverAll();
        }
        return isConfirmed.getAsBoolean();
    }
}
