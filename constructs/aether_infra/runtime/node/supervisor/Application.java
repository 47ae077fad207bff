package aetherinfra.supervisor;

import module java.base;

/** One application on a worker. It decides which version to start, and does nothing itself. */
final class Application {
    /** The wait before the next attempt doubles, because each one leaves classes in the heap. */
    private record Failure(String cause, Clock since, int waitSeconds) {}

    private final Map<String, Failure> failures = new HashMap<>();
    private Optional<Version> served = Optional.empty();
    private Optional<Version> replaced = Optional.empty();
    private Optional<Version> starting = Optional.empty();
    private final Clock sinceChosen = new Clock();
    private boolean isRunning;

    /** Advances by one observation of the versions that run. The version that has served is the fallback for the wanted one. */
    void observe(Version wanted, Predicate<Version> runs) {
        starting.filter(each -> each.id().equals(wanted.id()) || isServed(each)).filter(runs).ifPresent(this::serve);
        isRunning = served.filter(runs).isPresent();
        failures.keySet().removeIf(id -> !id.equals(wanted.id()) && served.filter(each -> each.id().equals(id)).isEmpty());
        var chosen = Stream.concat(Stream.of(wanted), served.stream()).filter(this::mayStart).findFirst()
                .filter(each -> !(isServed(each) && isRunning));
        // The fallback may finish its start, or a version that keeps failing would keep interrupting it.
        if (!chosen.equals(starting) && starting.filter(this::isServed).isEmpty()) {
            starting = chosen;
            sinceChosen.reset();
        }
    }

    private void serve(Version version) {
        replaced = isServed(version) ? replaced : served;
        served = Optional.of(version);
        starting = Optional.empty();
        failures.remove(version.id());
    }

    private boolean isServed(Version version) {
        return served.filter(each -> each.id().equals(version.id())).isPresent();
    }

    private boolean mayStart(Version version) {
        var failure = failures.get(version.id());
        return failure == null || failure.since().seconds() >= failure.waitSeconds();
    }

    /** Gives up the version that is starting. */
    void fail(String cause) {
        failures.compute(starting.orElseThrow().id(), (_, last) ->
                new Failure(cause, new Clock(), last == null ? Timeouts.WRITE : Math.min(2 * last.waitSeconds(), Timeouts.BUSY)));
        starting = Optional.empty();
    }

    /** A new process of Aether starts without the failures of its predecessor. */
    void forgetProcess() {
        failures.clear();
        starting = Optional.empty();
        isRunning = false;
    }

    Optional<Version> starting() {
        return starting;
    }

    int startSeconds() {
        return sinceChosen.seconds();
    }

    Optional<Version> served() {
        return served;
    }

    Optional<String> runningId() {
        return served.filter(_ -> isRunning).map(Version::id);
    }

    /** Whether the wanted version gets the requests. */
    boolean follows(Version wanted) {
        return isRunning && isServed(wanted) && !served.orElseThrow().conflictsWith(wanted);
    }

    Optional<String> explain(Version wanted) {
        if (served.filter(wanted::conflictsWith).isPresent()) {
            return Optional.of(Version.CONFLICT);
        }
        return Optional.ofNullable(failures.get(wanted.id())).map(Failure::cause);
    }

    /** Whether no version runs, and every one has failed. */
    boolean isLacking(Version wanted) {
        return !isRunning && Stream.concat(Stream.of(wanted), served.stream()).allMatch(each -> failures.containsKey(each.id()));
    }

    /** The blueprints that must stay. */
    Stream<String> listNeeded() {
        return Stream.concat(served.filter(each -> !failures.containsKey(each.id())).stream(), starting.stream()).map(Version::id);
    }

    /** The rows for the node's own record, which decides the version that gets the requests. */
    Stream<Desired.Row> listRows() {
        return Stream.concat(served.stream().flatMap(each -> each.rows().stream()), replaced.stream().flatMap(Version::asPrevious));
    }
}
