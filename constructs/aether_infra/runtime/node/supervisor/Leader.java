package aetherinfra.supervisor;

import module java.base;
import protocol.Protocol;

/** What only the leader's supervisor does: it carries out the plan, and resizes the cluster. */
final class Leader {
    private final Aether aether;
    private final Store store;
    /** For how long each step has been planned, and the time since it was last attempted. */
    private final Map<Plan.Step, Clock> planned = new HashMap<>();
    private final Map<Plan.Step, Clock> attempted = new HashMap<>();
    private final Map<Plan.Step, String> errors = new HashMap<>();
    private final Clock migrationsChecked = new Clock();

    Leader(Aether aether, Store store) {
        this.aether = aether;
        this.store = store;
    }

    void stepDown() {
        keepOnly(List.of());
    }

    private void keepOnly(List<Plan.Step> steps) {
        Stream.of(planned, attempted, errors).forEach(map -> map.keySet().retainAll(steps));
    }

    /** Returns whether nothing is left to do. */
    boolean lead(Snapshot now, SharedKeys keys, Plan plan, Aether.Seats seats) throws IOException {
        boolean hasConverged = converge(keys, plan);
        int chosen = Resizing.chooseSeats(now);
        if (chosen != seats.count() && now.own().seats() == seats.count()) {
            Log.line("changing the number of core nodes from " + seats.count() + " to " + chosen);
            Log.line("observed: " + now);
            aether.resize(seats, chosen);
        }
        if (migrationsChecked.seconds() >= Timeouts.RETRY) {
            migrationsChecked.reset();
            retryMigrations(plan);
        }
        return hasConverged;
    }

    /**
     * Aether starts no instance of an application whose migrations have failed. Those of a recorded application have succeeded
     * before, so they fail only for a cause outside the scripts, such as an outage of the database while the nodes restart.
     */
    private void retryMigrations(Plan plan) throws IOException {
        for (var failure : aether.failedMigrations().entrySet()) {
            if (plan.record().current().containsKey(failure.getValue())) {
                Log.line("repeating the failed migrations of [" + failure.getKey() + "]");
                aether.retryMigrations(failure.getKey());
            }
        }
    }

    private boolean converge(SharedKeys keys, Plan plan) throws IOException {
        var steps = plan.steps();
        keepOnly(steps);
        for (var step : steps) {
            planned.computeIfAbsent(step, _ -> new Clock());
            if (isDue(step, plan) && !attempt(step, keys, plan)) {
                return false;
            }
        }
        reportStalled(keys, steps);
        if (steps.isEmpty() && !plan.isApplied() && isUnchanged(plan)) {
            keys.set(Protocol.KEY_APPLIED, Long.toString(plan.record().generation()));
        }
        return steps.isEmpty();
    }

    /** Aether lists a slice only once it has an instance, so a blueprint gets some time before it is deployed again. */
    private boolean isDue(Plan.Step step, Plan plan) {
        if (attempted.containsKey(step)) {
            boolean isRejected = errors.containsKey(step) && planned.get(step).seconds() < Timeouts.RETRY;
            return attempted.get(step).seconds() >= (isRejected ? Timeouts.REQUEST : Timeouts.RETRY);
        }
        boolean hasBlueprint = step.action() == Plan.Action.START && plan.blueprints().containsKey(step.application());
        return step.action() != Plan.Action.WAIT && (!hasBlueprint || planned.get(step).seconds() >= Timeouts.RETRY);
    }

    /** Returns false if the plan is outdated. One application that fails must not keep the others from starting. */
    private boolean attempt(Plan.Step step, SharedKeys keys, Plan plan) throws IOException {
        if (!isUnchanged(plan)) {
            return false;
        }
        Log.line(step.toString());
        try {
            switch (step.action()) {
                case START -> start(step.application(), plan);
                case DELETE -> aether.deleteBlueprint(step.application());
                case SCALE -> scale(step.subject(), plan);
                case ADOPT -> adopt(step.application(), keys, plan);
                case WAIT -> { }
            }
            errors.remove(step);
        } catch (IOException error) {
            Log.line(step + " has failed: " + error.getMessage());
            errors.put(step, String.valueOf(error.getMessage()));
        }
        attempted.put(step, new Clock());
        return step.action() != Plan.Action.ADOPT;
    }

    /** Whether no deployment has begun since the plan's observations. */
    private boolean isUnchanged(Plan plan) throws IOException {
        var keys = new SharedKeys(aether);
        return keys.locks().isEmpty() && Desired.parse(keys.get(Protocol.KEY_DESIRED)).equals(plan.record());
    }

    /** Also uploads the previous version, which a rollback needs. */
    private void start(String id, Plan plan) throws IOException {
        boolean hasJar = false;
        var slices = new TreeMap<String, Integer>();
        for (var row : plan.record().rowsOf(Desired.nameOf(id))) {
            boolean isUploaded = store.upload(row, aether::uploadJar);
            if (row.isCurrent() && row.artifact().equals(id)) {
                // Only the blueprint's JAR has the migrations. If this volume lacks a recorded one, another node uploads it.
                hasJar = isUploaded || !row.sha1().equals(Desired.UNKNOWN);
            }
            if (row.isCurrent() && row.instances() > 0) {
                slices.put(row.artifact(), plan.seats());
            }
        }
        if (!isUnchanged(plan)) {
            throw new IOException("a deployment has begun");
        } else if (hasJar) {
            aether.deployBlueprint(id);
        } else {
            aether.applyBlueprint(id, slices);
        }
    }

    /** After the cluster has shrunk, the target stays higher, because Aether rejects one below the blueprint's minimum. */
    private void scale(String slice, Plan plan) throws IOException {
        aether.scaleSlice(slice, Math.max(plan.seats(), plan.slices().get(slice).target()));
    }

    private void adopt(String id, SharedKeys keys, Plan plan) throws IOException {
        var next = plan.record().adopt(id, plan.blueprints().get(id), keys.number(Protocol.KEY_EPOCH).orElse(0));
        keys.set(Protocol.KEY_DESIRED, Desired.parse(next.toString()).toString()); // An invalid record would stop every keeper.
        for (var replaced : plan.record().current().keySet()) {
            if (Desired.nameOf(replaced).equals(Desired.nameOf(id))) {
                aether.deleteBlueprint(replaced);
            }
        }
        keys.set(Protocol.KEY_APPLIED, Long.toString(next.generation()));
    }

    /** Writes `ID REASON;...` for the steps that take too long. */
    private void reportStalled(SharedKeys keys, List<Plan.Step> steps) throws IOException {
        var stalled = steps.stream().filter(step -> planned.get(step).seconds() >= Timeouts.RETRY)
                .map(step -> step.application() + " " + step + (errors.containsKey(step) ? ": " + errors.get(step) : ""))
                .map(reason -> reason.replace(';', ','))
                .collect(Collectors.joining(";"));
        if (!stalled.isEmpty()) {
            keys.set(Protocol.KEY_STALLED, stalled);
        } else if (!keys.get(Protocol.KEY_STALLED).isEmpty()) {
            aether.deleteOverride(Protocol.KEY_STALLED);
        }
    }
}
