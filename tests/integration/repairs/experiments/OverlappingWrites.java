import java.util.*;
import java.util.concurrent.Callable;
import java.util.function.BooleanSupplier;

/** Healthy consensus engines get writes that overlap. For each kind, it counts the schedules with a fault. */
final class OverlappingWrites implements Callable<Map<String, Number>> {
    private record Write(int node, String content) {}

    private final int size = Integer.getInteger("nodes", 3);
    private final Map<String, Number> figures = new TreeMap<>();

    public Map<String, Number> call() throws Exception {
        for (var kind : listKinds().entrySet()) {
            for (int seed = 0; seed < Integer.getInteger("seeds", 100); seed++) {
                run(form(seed), kind.getValue()).forEach((fault, occurs) ->
                    figures.merge(kind.getKey() + "_" + fault, occurs ? 1 : 0, (sum, one) -> sum.intValue() + one.intValue()));
            }
        }
        return figures;
    }

    private Map<String, List<Write>> listKinds() {
        var release = new ArrayList<Write>();
        for (int node = 0; node < size; node++) {
            release.addAll(List.of(new Write(node, "instance " + node + " 1.0.2"), new Write(node, "routes " + node + " 1.0.2")));
        }
        return Map.of(
            "stop", release.subList(0, 2),
            "neighbors", List.of(new Write(0, "instance 1 1.0.2"), new Write(1, "instance 2 1.0.1")),
            "equal", List.of(new Write(0, "setting"), new Write(0, "setting")),
            "shared", List.of(new Write(0, "setting"), new Write(1, "setting")),
            "release", release);
    }

    private Simulation form(int seed) throws Exception {
        var simulation = new Simulation(size, seed);
        for (int number = 0; number < size; number++) {
            simulation.nodes[number] = new SimulatedNode(simulation, number);
        }
        simulation.form();
        return simulation;
    }

    private static Map<String, Boolean> run(Simulation simulation, List<Write> writes) throws Exception {
        var confirmations = new ArrayList<BooleanSupplier>();
        for (Write write : writes) {
            confirmations.add(simulation.nodes[write.node].submit(write.content));
            simulation.deliver(simulation.random.nextInt(4));
        }
        simulation.deliverAll();
        boolean isLost = false;
        boolean isRepeated = false;
        for (Write write : writes) {
            long submitted = writes.stream().filter(each -> each.content.equals(write.content)).count();
            for (Simulation.Node node : simulation.nodes) {
                isLost |= node.countApplied(write.content) == 0;
                isRepeated |= node.countApplied(write.content) > submitted;
            }
        }
        boolean isConfirmed = confirmations.stream().allMatch(BooleanSupplier::getAsBoolean);
        long histories = Arrays.stream(simulation.nodes).map(Simulation.Node::describeHistory).distinct().count();
        return Map.of("lost", isLost, "repeated", isRepeated, "unconfirmed", !isConfirmed, "diverged", histories > 1);
    }
}
