package aetherinfra.supervisor;

import aetherinfra.supervisor.Decision.Action;
import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** Observes the node and its peers, decides, and acts. Only this class starts and stops Aether. */
final class Watcher {
    private final Settings settings;
    private final Launch launch;
    private final Aether aether;
    private final Role role;
    private final Volume volume;
    private final Notes notes;
    private final Status status;
    private final Signals signals;
    private Run run;
    private Gates gates = Gates.CLOSED;

    Watcher(Launch launch, Aether aether, Role role, Volume volume, Notes notes, Status status) {
        this.settings = launch.settings();
        this.launch = launch;
        this.aether = aether;
        this.role = role;
        this.volume = volume;
        this.notes = notes;
        this.status = status;
        signals = new Signals(launch.tmp(), settings.platform());
        beginRun();
    }

    private void beginRun() {
        run = new Run(role.drawId());
        status.report = role.format(report(false));
    }

    /** Runs one round, and returns the seconds until the next. */
    double watch() {
        signals.feedWatchdog();
        run.process().filter(process -> !process.isRunning()).ifPresent(this::handleExit);
        var now = observe();
        var decision = role.decide(now);
        // A decision to wait is logged when its reason changes, and any other each time.
        if (decision.action() == Action.WAIT || decision.action() == Action.DRAIN) {
            logChange(decision, now);
        }
        publish(now, Gates.decide(now, decision), decision.reason());
        act(decision, now);
        boolean isCalm = gates.isServing() && now.others().stream().allMatch(each -> each.has(Flag.SERVING));
        return decision.action() != Action.WAIT ? 0.2 : isCalm ? 2 : 1;
    }

    private void logChange(Decision decision, Snapshot now) {
        var lastReason = status.round.map(Status.Round::reason).orElse("");
        if (!decision.reason().equals(lastReason)) {
            Log.line(decision.reason().isEmpty() ? "the node passes its health check" : "not ready: " + decision.reason());
            Log.line("observed: " + now);
        }
    }

    private Snapshot observe() {
        run.observe(aether);
        run.set(Condition.OVERLOADED, status.isOverloaded);
        run.set(Condition.IDLE, run.phase() == Phase.JOINED && !gates.isServing());
        run.set(Condition.READY, gates.isReady() && run.phase() == Phase.JOINED);
        status.report = role.format(report(false));
        var sightings = role.observe(); // This can change the size in the report.
        var first = new Snapshot(report(false), sightings, run.view(), run.findings.applications, Map.of(),
                notes.departure(), settings.platform());
        var derived = first.derivedConditions();
        Snapshot.DERIVED.forEach(condition -> run.set(condition, derived.contains(condition)));
        return first.withConditions(run.conditions());
    }

    private Report report(boolean isStopping) {
        return run.report(role.size(), settings.revision(), gates.isServing(), isStopping);
    }

    private void publish(Snapshot now, Gates next, String reason) {
        gates = next;
        signals.setRejecting(now.own().phase() != Phase.JOINED);
        status.round = Optional.of(new Status.Round(now, gates, reason, run.joinedAt(), run.findings));
        signals.setJoined(gates.isJoined());
        signals.updateDrain(gates.isServing());
        if (gates.isServing() && gates.isReady()) {
            notes.forgetDeparture();
        }
    }

    private void act(Decision decision, Snapshot now) {
        switch (decision.action()) {
            case WAIT, DRAIN -> { }
            case FORM, JOIN -> {
                logAction(decision, now);
                notes.recordStart();
                signals.resetDrain();
                run.start(new NodeProcess(launch.describe(now, decision.roster(), prepareStorage())), decision.roster());
                status.report = role.format(report(false));
            }
            case SIT, SERVE -> {
                logAction(decision, now);
                run.enter(decision.action() == Action.SIT ? Phase.SEATED : Phase.JOINED);
            }
            case RESTART -> restart(decision.reason() + " [" + now + "]");
        }
    }

    private void logAction(Decision decision, Snapshot now) {
        Log.line(decision.reason());
        Log.line("observed: " + now);
    }

    /**
     * Returns an empty directory for Aether's own storage. A new id never reads the logs of its predecessor, and Aether would
     * not send a new cluster a part of a JAR that it finds on its own disk.
     */
    private Path prepareStorage() {
        Volume.Access<Path> empty = root -> Files.createDirectories(Volume.deleteTree(root.resolve("aether-process")));
        try {
            return volume.access(Timeouts.DISK, empty);
        } catch (IOException volumeError) {
            Log.line("Aether keeps its storage in /tmp, because /data has failed: " + volumeError.getMessage());
        }
        try {
            return empty.run(launch.tmp());
        } catch (IOException error) {
            throw new StartFailure("neither /data nor /tmp is writable: " + error);
        }
    }

    private void handleExit(NodeProcess process) {
        if (!run.is(Condition.LIVE)) {
            notes.recordEnd(process.describeExit());
            throw new StartFailure(process.explainFailedStart());
        }
        restart(process.describeExit());
    }

    /** The slot publishes a new id only after the old process has ended, because its peers take that as proof. */
    private void restart(String reason) {
        Log.line("restarting the node: " + reason);
        leave("Aether is restarting", false);
        notes.recordEnd(reason);
        if (!run.process().orElseThrow().stop(Timeouts.REQUEST)) {
            throw new StartFailure("its previous process does not end");
        }
        beginRun();
    }

    private void leave(String reason, boolean isJoined) {
        gates = new Gates(false, isJoined, false);
        var own = report(true);
        status.report = role.format(own);
        status.round.ifPresent(last -> publish(last.snapshot().withOwn(own), gates, reason));
    }

    /** Drains the node and stops Aether, because the platform has sent SIGTERM. */
    void stop() {
        var last = status.round.map(Status.Round::snapshot).filter(each -> each.own().phase() == Phase.JOINED);
        leave("the platform is stopping the container", gates.isJoined());
        last.map(each -> each.countOthers(Flag.MEMBER)).filter(members -> members > 0)
                .ifPresent(members -> notes.recordDeparture(new Snapshot.Departure(settings.revision(), members)));
        notes.recordEnd("the platform stopped the container");
        if (last.isPresent()) {
            signals.awaitDrain(settings.stopDrainSeconds());
        }
        run.process().ifPresent(process -> process.stop(Timeouts.STOP));
    }
}
