package aetherinfra.supervisor;

import aetherinfra.supervisor.Snapshot.Applications;
import module java.base;

/**
 * Compares the cluster's applications with the record. It is a pure function of these observations.
 *
 * @param isApplied whether the record has been applied, so that any other blueprint was deployed on purpose
 * @param blueprints the slices of each blueprint
 * @param voters the voters that are alive. Aether can still list the instances of a dead node as active
 * @param seats the number of core nodes, each of which runs every slice
 */
record Plan(
        Desired record,
        boolean isApplied,
        Map<String, Map<String, Integer>> blueprints,
        Map<String, Aether.Slice> slices,
        Set<String> voters,
        int seats) {

    enum Action {
        /** Upload the application's JARs, and deploy its blueprint. */
        START,
        /** Delete a blueprint that the record does not name. */
        DELETE,
        /** Add an application that another tool has deployed to the record. */
        ADOPT,
        /** Give a slice an instance on every core node. */
        SCALE,
        /** Nothing can be done yet. */
        WAIT
    }

    /** The subject is a slice for `SCALE` and `WAIT`, and otherwise the application. */
    record Step(Action action, String application, String subject) {
        @Override
        public String toString() {
            return switch (action) {
                case START -> "starting " + subject;
                case DELETE -> "deleting " + subject;
                case ADOPT -> "recording " + subject;
                case SCALE -> "scaling " + subject;
                case WAIT -> "waiting for " + subject + " to start";
            };
        }
    }

    /** What the leader should do. There is no step once the applications have converged. */
    List<Step> steps() {
        var current = record.current();
        var foreign = blueprints.keySet().stream().filter(id -> !current.containsKey(id))
                .flatMap(id -> planForeign(id).stream())
                .toList();
        var blocked = foreign.stream().map(step -> Desired.nameOf(step.application())).collect(Collectors.toSet());
        var recorded = current.keySet().stream().filter(id -> !blocked.contains(Desired.nameOf(id)))
                .flatMap(id -> planRecorded(id, current.get(id)));
        return Stream.concat(foreign.stream(), recorded).toList();
    }

    /** A version that another tool has deployed takes over once it runs on every voter. */
    private Optional<Step> planForeign(String id) {
        if (!isApplied) {
            return Optional.of(new Step(Action.DELETE, id, id));
        }
        var own = blueprints.get(id).keySet();
        var recorded = record.current().values().stream().flatMap(Set::stream).toList();
        boolean runs = own.stream().allMatch(slice -> activeNodes(slice).containsAll(voters)) && !recorded.containsAll(own);
        return runs ? Optional.of(new Step(Action.ADOPT, id, id)) : Optional.empty();
    }

    private Stream<Step> planRecorded(String id, Set<String> wanted) {
        if (!blueprints.containsKey(id) || !slices.keySet().containsAll(wanted)) {
            return isBeingReplaced(id, wanted) ? Stream.empty() : Stream.of(new Step(Action.START, id, id));
        }
        return wanted.stream().flatMap(slice -> {
            // Aether would give a new voter its instances only at its next reconciliation, up to 30 seconds later.
            if (slices.get(slice).target() < seats || !slices.get(slice).states().keySet().containsAll(voters)) {
                return Stream.of(new Step(Action.SCALE, id, slice));
            }
            return runsSomewhere(slice) ? Stream.empty() : Stream.of(new Step(Action.WAIT, id, slice));
        });
    }

    /** Whether another tool is starting another version of an application. That version is adopted once it runs. */
    private boolean isBeingReplaced(String id, Set<String> wanted) {
        return isApplied && blueprints.keySet().stream()
                .filter(other -> !other.equals(id) && Desired.nameOf(other).equals(Desired.nameOf(id)))
                .flatMap(other -> blueprints.get(other).keySet().stream())
                .anyMatch(slice -> !wanted.contains(slice) && slices.containsKey(slice));
    }

    /** Whether a process runs the recorded slices, and the others that should run on every core node. */
    Applications assess(String processId) {
        // Another version of a recorded slice gets no requests, and may be stopping.
        var recorded = record.current().values().stream().flatMap(Set::stream).map(Desired::nameOf).collect(Collectors.toSet());
        var everywhere = slices.keySet().stream()
                .filter(slice -> !recorded.contains(Desired.nameOf(slice)) && slices.get(slice).target() >= seats && runsSomewhere(slice));
        var missing = Stream.concat(record.current().values().stream().flatMap(Set::stream), everywhere)
                .filter(slice -> !activeNodes(slice).contains(processId))
                .toList();
        if (missing.isEmpty()) {
            return Applications.COMPLETE;
        }
        return missing.stream().anyMatch(this::runsSomewhere) ? Applications.MISSING_HERE : Applications.MISSING_EVERYWHERE;
    }

    /** The state of each recorded application, by its name. */
    Map<String, Status.ApplicationState> states() {
        var states = new TreeMap<String, Status.ApplicationState>();
        record.current().forEach((id, wanted) -> states.put(Desired.nameOf(id), new Status.ApplicationState(
                wanted.stream().allMatch(this::runsSomewhere),
                wanted.stream().allMatch(slice -> activeNodes(slice).size() >= seats))));
        return states;
    }

    private boolean runsSomewhere(String slice) {
        return !activeNodes(slice).isEmpty();
    }

    private List<String> activeNodes(String slice) {
        return slices.containsKey(slice) ? voters.stream().filter(slices.get(slice)::isActiveOn).toList() : List.of();
    }
}
