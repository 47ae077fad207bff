package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** The life of one id, from the wait for a cluster to the end of its process. Only the watcher uses it. */
final class Run {
    /** A JVM whose threads are all blocked still spends a little on timers. */
    private static final double WORKING_CPU_SHARE = 0.02;

    final String id;
    final Status.Findings findings = new Status.Findings();
    private final Map<Condition, Clock> conditions = new EnumMap<>(Condition.class);
    private Phase phase = Phase.WAITING;
    private List<String> roster = List.of();
    private Optional<NodeProcess> process = Optional.empty();
    private Aether.View view = Aether.View.NONE;
    private long joinedAt;
    private Duration lastCpuTime = Duration.ZERO;
    private long lastCpuNanos = System.nanoTime();

    Run(String id) {
        this.id = id;
        set(Condition.PHASE, true);
    }

    void start(NodeProcess started, List<String> committedRoster) {
        process = Optional.of(started);
        roster = committedRoster;
        enter(Phase.STARTING);
    }

    void enter(Phase next) {
        phase = next;
        joinedAt = next == Phase.JOINED ? Clock.unixSeconds() : 0;
        conditions.get(Condition.PHASE).reset();
        conditions.keySet().removeAll(Snapshot.DERIVED); // A process has no seat while it starts, which must not count later.
    }

    /** Queries Aether. If it does not respond, the last view remains, because a failed observation proves nothing. */
    void observe(Aether aether) {
        if (process.isEmpty()) {
            return;
        }
        boolean responds = true;
        try {
            view = aether.view(id);
        } catch (IOException error) {
            responds = error instanceof Http.StatusException;
        }
        set(Condition.LIVE, responds || is(Condition.LIVE));
        set(Condition.SILENT, !responds);
        boolean isWorking = hasUsedCpu(process.get()) || responds || aether.applicationsRespond();
        set(Condition.FROZEN, !isWorking);
        set(Condition.WRITES_FAIL, (findings.probeFails || findings.isLivelocked) && votes());
        set(Condition.LIVELOCKED, findings.isLivelocked && votes());
    }

    private boolean hasUsedCpu(NodeProcess running) {
        var cpuTime = running.cpuTime();
        long nanos = System.nanoTime();
        boolean hasUsed = cpuTime.minus(lastCpuTime).toNanos() > WORKING_CPU_SHARE * (nanos - lastCpuNanos);
        lastCpuTime = cpuTime;
        lastCpuNanos = nanos;
        return hasUsed;
    }

    private boolean votes() {
        return view.hasQuorum() && view.voters().contains(id) && !is(Condition.FROZEN);
    }

    Report report(int size, String revision, boolean isServing, boolean isStopping) {
        var flags = EnumSet.noneOf(Flag.class);
        if (votes()) {
            flags.add(Flag.VOTES);
        }
        if (votes() && !view.leader().isEmpty() && !isStopping) {
            flags.add(Flag.MEMBER);
        }
        if (isServing) {
            flags.add(Flag.SERVING);
        }
        if (is(Condition.WRITES_FAIL)) {
            flags.add(Flag.WRITES_FAIL);
        }
        return new Report(id, phase, roster, view.voters(), findings.seats, size, revision, flags);
    }

    void set(Condition condition, boolean holds) {
        if (holds) {
            conditions.computeIfAbsent(condition, _ -> new Clock());
        } else {
            conditions.remove(condition);
        }
    }

    boolean is(Condition condition) {
        return conditions.containsKey(condition);
    }

    Map<Condition, Integer> conditions() {
        return conditions.keySet().stream().collect(Collectors.toMap(each -> each, each -> conditions.get(each).seconds()));
    }

    Optional<NodeProcess> process() {
        return process;
    }

    Phase phase() {
        return phase;
    }

    Aether.View view() {
        return view;
    }

    long joinedAt() {
        return joinedAt;
    }
}
