package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** Looks for problems, and publishes them with the metrics, also while Aether is down. */
final class Reporter {
    private static final int OVERLOAD_PERCENT = 95;
    private static final int NOT_SERVING_SECONDS = 15;
    /** While writes fail, `status` reads the problems from the recent log. */
    private static final int LOG_SECONDS = 60;
    /** A smaller rest of /tmp has no room for a JAR. */
    private static final int MIN_FREE_BYTES = 1 << 20;

    private final Aether aether;
    private final Addresses addresses;
    private final Volume volume;
    private final Notes notes;
    private final Status status;
    private final Cpu cpu;
    private final Requests requests = new Requests(Path.of("/tmp"));
    private final boolean isWorker;
    private final Clock sinceLogged = new Clock();

    Reporter(Settings settings, Aether aether, Addresses addresses, Volume volume, Notes notes, Status status) {
        this.aether = aether;
        this.addresses = addresses;
        this.volume = volume;
        this.notes = notes;
        this.status = status;
        cpu = new Cpu(settings.taskCpus());
        isWorker = settings.isWorker();
    }

    /** Runs one round, and returns the seconds until the next. */
    double report() {
        status.round.ifPresent(this::report);
        boolean isCalm = status.problems.isEmpty() && status.round.filter(each -> each.gates().isServing()).isPresent();
        return status.metrics.isEmpty() ? 0.5 : isCalm ? 10 : Timeouts.REQUEST;
    }

    private void report(Status.Round round) {
        volume.probe();
        requests.observe();
        status.requests = requests.counts();
        status.cpuPercent = cpu.measurePercent(round.joinedAt() > 0);
        status.isOverloaded = status.cpuPercent.orElse(0) >= OVERLOAD_PERCENT;
        var nodeMetrics = round.snapshot().own().has(Flag.VOTES) ? readNodeMetrics() : "";
        var problems = findProblems(round, nodeMetrics);
        if (!problems.equals(status.problems) || (!problems.isEmpty() && sinceLogged.seconds() >= LOG_SECONDS)) {
            Log.line("problems: " + Problem.format(problems));
            sinceLogged.reset();
        }
        status.problems = problems;
        status.metrics = Metrics.format(status, round, isWorker, notes.countRestarts(), volume.isWritable()) + Metrics.select(nodeMetrics);
    }

    private String readNodeMetrics() {
        try {
            return aether.metrics();
        } catch (IOException _) {
            return "";
        }
    }

    private Set<Problem> findProblems(Status.Round round, String nodeMetrics) {
        var now = round.snapshot();
        var problems = EnumSet.noneOf(Problem.class);
        for (var problem : Problem.values()) {
            boolean isPresent = switch (problem) {
                case OVERLOADED -> status.isOverloaded;
                case SHEDDING -> requests.isShedding();
                case APPLICATION_PORT -> round.gates().isServing() && !aether.applicationsRespond();
                case MANAGEMENT_PORT -> now.is(Condition.LIVE) && now.hasLasted(Condition.SILENT, Timeouts.WRITE);
                case DNS -> !isWorker && addresses.isDnsFailing();
                case DATA_HUNG -> volume.isHung();
                case TMP_FULL -> new File("/tmp").getUsableSpace() < MIN_FREE_BYTES;
                case SUPERVISOR -> !status.failingParts.isEmpty();
                case NOT_SERVING -> now.hasLasted(Condition.IDLE, NOT_SERVING_SECONDS) && !Resizing.mustRetire(now);
                case BEHIND -> status.progress.isBehind();
                case NO_RECORD -> status.isCutOff;
                case HEAP -> Metrics.isHeapFull(nodeMetrics);
            };
            if (isPresent) {
                problems.add(problem);
            }
        }
        return problems;
    }
}
