package aetherinfra.supervisor;

import module java.base;
import protocol.Protocol;

/**
 * Keeps the newest record both in the cluster and on this node's volume. Aether has the applications only in memory.
 *
 * <p>A deployment is committed once a quorum has saved it. After a restart of all nodes, each node writes its record to the
 * cluster unless that has a newer one, and reports its generation. The leader starts nothing before it has those reports.
 */
final class Keeper {
    /** The time between two complete rounds, while nothing changes. */
    private static final int CALM_SECONDS = 10;

    private final Aether aether;
    private final Store store;
    private final Status status;
    private final Leader leader;
    private final Log failures = new Log();
    private final Clock sinceCompleteRound = new Clock();
    private final Clock sinceLocksChanged = new Clock();
    private final Clock sinceSaveFailed = new Clock();
    private final Clock sinceShared = new Clock();
    private final Clock awaitingReports = new Clock();
    /** The record on the volume. It is empty until the volume has been read. */
    private Optional<Desired> saved = Optional.empty();
    private String storage = "ok";
    private String lastLocks = "";
    private String sharedBy = "";
    private boolean isBusy = true;

    Keeper(Aether aether, Store store, Status status) {
        this.aether = aether;
        this.store = store;
        this.status = status;
        leader = new Leader(aether, store);
    }

    /** Runs one round, and returns the seconds until the next. */
    double keep() {
        var round = status.round.filter(Status.Round::isMember);
        if (round.isEmpty()) {
            awaitingReports.reset();
            lastLocks = "";
            return 0.5;
        }
        try {
            return keep(round.get());
        } catch (IOException error) {
            failures.change("cannot keep the applications: " + error.getMessage());
            isBusy = true;
            return 1;
        }
    }

    private double keep(Status.Round round) throws IOException {
        var keys = new SharedKeys(aether);
        var record = exchangeRecord(keys, round.snapshot().own().id());
        boolean isLocked = observeLocks(keys, round);
        boolean hasNewVoter = round.snapshot().staying().stream()
                .anyMatch(each -> each.matches(report -> report.phase() == Report.Phase.SEATED));
        boolean isCalm = round.joinedAt() > 0 && !isLocked && !hasNewVoter && storage.equals("ok");
        isBusy |= !isCalm || sinceCompleteRound.seconds() >= CALM_SECONDS;
        if (isLocked && round.joinedAt() > 0) {
            return 0.25; // The CLI waits until the nodes have saved its record.
        }
        if (isBusy) {
            isBusy = !completeRound(round, keys, record, isLocked);
            sinceCompleteRound.reset();
        }
        return isBusy ? 1 : 2;
    }

    /** Returns whether nothing is left to do. */
    private boolean completeRound(Status.Round round, SharedKeys keys, Desired record, boolean isLocked) throws IOException {
        var now = round.snapshot();
        var voters = now.liveVoters();
        var seats = aether.seats();
        round.findings().seats = seats.count();
        if (!isSettled(keys, record, now.own().voters())) {
            return false;
        }
        boolean leads = round.isLeader() && !isLocked;
        var applied = keys.get(Protocol.KEY_APPLIED);
        boolean isApplied = applied.equals(Long.toString(record.generation())) || (applied.isEmpty() && record.generation() == 0);
        var plan = new Plan(record, isApplied, leads ? aether.blueprints() : Map.of(), aether.slices(), voters, now.seats());
        round.findings().applications = plan.assess(now.own().id());
        status.applications = plan.states();
        shareJars(keys, record, voters, now.own().id());
        if (!leads) {
            leader.stepDown();
        }
        return (!leads || leader.lead(now, keys, plan, seats)) && seats.count() == now.own().size();
    }

    /** Restores, saves and reports the record, and returns the cluster's. */
    private Desired exchangeRecord(SharedKeys keys, String processId) throws IOException {
        var record = Desired.parse(keys.get(Protocol.KEY_DESIRED));
        if (isBusy) {
            readVolume(record);
        }
        var own = saved.orElse(Desired.NONE);
        if (own.generation() > record.generation()) {
            Log.line("restoring generation " + own.generation() + " of the applications");
            keys.set(Protocol.KEY_DESIRED, own.toString());
            record = own;
        }
        if (!record.equals(own)) {
            save(record);
        } else {
            storage = store.isWritable() ? "ok" : "unwritable";
        }
        // The epoch must precede the first report, for which the CLI waits.
        if (keys.get(Protocol.KEY_EPOCH).isEmpty()) {
            keys.set(Protocol.KEY_EPOCH, Long.toString(Clock.unixSeconds()));
        }
        keys.set(reportKey(processId), saved.orElse(Desired.NONE).generation() + " " + storage + " 1");
        return record;
    }

    /** The key has the value `GENERATION STORAGE UPDATES`: see `NodeReport` in `applications/desired.py`. */
    private static String reportKey(String processId) {
        return Protocol.KEY_NODE + "." + Slot.nameOf(processId);
    }

    /** The generation of files that somebody has copied onto a running node does not show their age, so they are set aside. */
    private void readVolume(Desired record) {
        try {
            var found = store.read();
            boolean isCopied = saved.isPresent() && found.generation() > 0 && !found.equals(saved.get()) && !found.equals(record);
            if (isCopied && record.generation() > 0) {
                Log.line("ignoring the files that were copied to /data/applications: use aether-infra app restore. "
                        + "They are in /data/rejected-applications");
                store.setAside();
                found = Desired.NONE;
            }
            saved = Optional.of(found);
        } catch (IOException error) {
            failures.change("cannot read the applications in /data: " + error.getMessage());
        }
    }

    private void save(Desired record) {
        isBusy = true;
        if (!storage.equals("ok") && sinceSaveFailed.seconds() < Timeouts.REQUEST) {
            return;
        }
        try {
            store.save(record, aether::downloadJar);
            saved = Optional.of(record);
            storage = "ok";
        } catch (IOException error) {
            failures.change("cannot save the applications in /data: " + error.getMessage());
            storage = error instanceof Store.MissingJarException ? "incomplete" : "unwritable";
            sinceSaveFailed.reset();
        }
    }

    /** Returns whether a command holds the lock. Nobody can renew one during an election, so its age then starts again. */
    private boolean observeLocks(SharedKeys keys, Status.Round round) throws IOException {
        var locks = keys.locks();
        var state = round.snapshot().view().leader() + new TreeMap<>(locks);
        int age = sinceLocksChanged.secondsWhile(state.equals(lastLocks));
        lastLocks = state;
        if (!round.isLeader() || locks.values().stream().anyMatch(lock -> age < SharedKeys.lifetimeOf(lock))) {
            return !locks.isEmpty();
        }
        for (var key : locks.keySet()) {
            Log.line("removing the expired lock of an interrupted deployment");
            keys.removeLock(key);
        }
        return !locks.isEmpty();
    }

    /**
     * Whether no voter has a newer record on its volume. Any quorum has the last deployment unless a volume was emptied, so a
     * quorum suffices only after the other voters have had time to report.
     */
    private boolean isSettled(SharedKeys keys, Desired record, List<String> voters) {
        var generations = voters.stream().flatMapToLong(id -> keys.number(reportKey(id)).stream()).toArray();
        boolean isOverdue = awaitingReports.secondsWhile(generations.length < voters.size()) >= Timeouts.ALL_RECORDS;
        return LongStream.of(generations).allMatch(each -> each <= record.generation())
                && generations.length >= Quorum.of(voters.size())
                && (generations.length == voters.size() || isOverdue);
    }

    /** A new cluster's repository is empty, so a node with an empty volume gets the JARs only once another has uploaded them. */
    private void shareJars(SharedKeys keys, Desired record, Set<String> voters, String processId) throws IOException {
        boolean isNeeded = voters.stream().anyMatch(id -> keys.get(reportKey(id)).contains(" incomplete "));
        boolean isDue = !sharedBy.equals(processId) || sinceShared.seconds() >= Timeouts.RETRY;
        if (isNeeded && isDue && saved.filter(record::equals).isPresent()) {
            sharedBy = processId;
            sinceShared.reset();
            for (var row : record.rows()) {
                store.upload(row, aether::uploadJar);
            }
        }
    }
}
