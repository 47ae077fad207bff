package aetherinfra.supervisor;

import module java.base;

/** What the supervisor's threads share. Each field has one writer. */
final class Status {
    /** What the keeper and the reporter have found out about one process. It ends with that process. */
    static final class Findings {
        volatile Snapshot.Applications applications = Snapshot.Applications.UNKNOWN;
        volatile int seats;
        volatile boolean probeFails;
        volatile boolean isLivelocked;
    }

    /**
     * The result of the watcher's last round.
     *
     * @param reason why the node does not serve; empty if it does
     * @param joinedAt the Unix time at which the process has joined; 0 until then
     */
    record Round(Snapshot snapshot, Gates gates, String reason, long joinedAt, Findings findings) {
        boolean isMember() {
            return snapshot.own().has(Report.Flag.MEMBER);
        }

        boolean isLeader() {
            return isMember() && snapshot.view().leader().equals(snapshot.own().id());
        }
    }

    /** Whether each recorded application runs at all, and whether it runs on every core node. */
    record ApplicationState(boolean isRunning, boolean isComplete) {}

    // Written by the watcher. The report is published before the first round, which requests it.
    volatile String report = "";
    volatile Optional<Round> round = Optional.empty();

    // Written by the keeper.
    volatile Map<String, ApplicationState> applications = Map.of();

    // Written on a worker, by the subscriber and the follower. The report has its path on the health port as its key.
    volatile Optional<Offer> offer = Optional.empty();
    volatile Map<String, String> workerReport = Map.of();
    volatile boolean isCutOff;
    volatile Follower.Progress progress = Follower.Progress.NONE;

    // Written by the reporter.
    volatile Set<Problem> problems = Set.of();
    volatile String metrics = "";
    volatile OptionalInt cpuPercent = OptionalInt.empty();
    volatile boolean isOverloaded;
    volatile Optional<Requests.Counts> requests = Optional.empty();

    /** The parts whose last round has failed because of a bug in the supervisor. */
    final Set<String> failingParts = ConcurrentHashMap.newKeySet();
}
