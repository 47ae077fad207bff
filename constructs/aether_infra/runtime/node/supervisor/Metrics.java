package aetherinfra.supervisor;

import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** Formats the metrics for Prometheus. `docs/how-to/monitor.md` describes them. */
final class Metrics {
    /** Aether keeps a series for every path that names a version or a lock, so their number only grows. */
    private static final Pattern UNBOUNDED = Pattern.compile("route=\"(/repository/|[^\"]*(:|%3[Aa]|aether-infra))");
    private static final double FULL_HEAP = 0.8;
    /** Every change of the leader stops writes for a while. */
    private static final int ELECTION_SECONDS = 30;

    private final StringBuilder text = new StringBuilder();

    private Metrics() {}

    static String format(Status status, Status.Round round, boolean isWorker, int restarts, boolean isStorageWritable) {
        var now = round.snapshot();
        var metrics = new Metrics();
        metrics.add("core_node", !isWorker);
        metrics.add("joined", round.joinedAt() > 0 && round.isMember());
        metrics.add("serving", round.gates().isServing());
        if (isWorker) {
            metrics.add("worker_generation", status.progress.generation());
            status.progress.running().forEach(id -> metrics.add("worker_application{application=\"%s\",version=\"%s\"}"
                    .formatted(Desired.nameOf(id), id.substring(id.lastIndexOf(':') + 1)), 1));
        } else {
            metrics.add("core_nodes", now.own().size());
            metrics.add("core_nodes_seen", now.liveVoters().size());
            metrics.add("quorum", Quorum.of(now.own().size()));
            metrics.add("storage_writable", isStorageWritable);
            metrics.add("writes_failing", now.hasLasted(Condition.WRITES_FAIL, ELECTION_SECONDS));
        }
        metrics.add("restarts_total", restarts);
        for (var problem : Problem.values()) {
            metrics.add("problem{cause=\"" + problem.word() + "\"}", status.problems.contains(problem));
        }
        status.cpuPercent.ifPresent(percent -> metrics.add("cpu_utilization", percent / 100.0));
        status.requests.ifPresent(counts -> {
            metrics.add("requests_total", counts.responses());
            metrics.add("request_errors_total", counts.errors());
            metrics.add("requests_shed_total", counts.shed());
        });
        var applications = new TreeMap<>(status.applications);
        applications.forEach((name, state) -> metrics.add("application_running" + label(name), state.isRunning()));
        applications.forEach((name, state) -> metrics.add("application_complete" + label(name), state.isComplete()));
        metrics.add("last_update_timestamp_seconds", Clock.unixSeconds());
        return metrics.text.toString();
    }

    private static String label(String application) {
        return "{application=" + Json.format(application) + "}";
    }

    /** Those of Aether's own metrics that are worth keeping. */
    static String select(String nodeMetrics) {
        return nodeMetrics.lines().filter(UNBOUNDED.asPredicate().negate())
                .map(line -> line + "\n").collect(Collectors.joining());
    }

    /** Whether most of the heap was still in use after the last major garbage collection. */
    static boolean isHeapFull(String nodeMetrics) {
        double size = read(nodeMetrics, "jvm_gc_max_data_size_bytes");
        return size > 0 && read(nodeMetrics, "jvm_gc_live_data_size_bytes") > FULL_HEAP * size;
    }

    private static double read(String nodeMetrics, String name) {
        var sample = Pattern.compile("(?m)^" + name + "(?:\\{.*})? ([0-9]+(?:\\.[0-9]+)?(?:[eE][0-9]+)?)$").matcher(nodeMetrics);
        return sample.find() ? Double.parseDouble(sample.group(1)) : 0;
    }

    private void add(String name, boolean value) {
        add(name, value ? 1 : 0);
    }

    private void add(String name, Number value) {
        text.append("aether_infra_").append(name).append(' ').append(value).append('\n');
    }
}
