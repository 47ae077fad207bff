package aetherinfra.supervisor;

import module java.base;

/** Measures how much of its CPU limit the container uses. Aether's own `cpu.usage` is the load average of the host. */
final class Cpu {
    private static final int WINDOW_SECONDS = 60;
    private static final Pattern QUOTA = Pattern.compile("([1-9][0-9]*) ([1-9][0-9]*)");

    private final double taskCpus;
    private final Clock window = new Clock();
    private Duration usedBefore = used();
    private OptionalInt percent = OptionalInt.empty();

    /** The limit of a Fargate task is 0 on other platforms. */
    Cpu(double taskCpus) {
        this.taskCpus = taskCpus;
    }

    static Duration sum(Stream<ProcessHandle> processes) {
        return processes.flatMap(each -> each.info().totalCpuDuration().stream()).reduce(Duration.ZERO, Duration::plus);
    }

    private static Duration used() {
        return sum(Stream.concat(Stream.of(ProcessHandle.current()), ProcessHandle.current().descendants()));
    }

    /** The average of the last whole window in which the node had joined. A start uses all the CPU that it gets. */
    OptionalInt measurePercent(boolean hasJoined) {
        int seconds = window.seconds();
        if (!hasJoined || seconds >= WINDOW_SECONDS) {
            var used = used();
            var share = used.minus(usedBefore).toMillis() / (10 * seconds * findLimit());
            percent = hasJoined && share >= 0 ? OptionalInt.of((int) share) : OptionalInt.empty();
            usedBefore = used;
            window.reset();
        }
        return percent;
    }

    private double findLimit() {
        var version1 = Cgroup.read("cpu/cpu.cfs_quota_us") + " " + Cgroup.read("cpu/cpu.cfs_period_us");
        var quotas = Stream.of(Cgroup.read("cpu.max"), version1)
                .map(QUOTA::matcher)
                .filter(Matcher::matches)
                .mapToDouble(match -> Double.parseDouble(match.group(1)) / Double.parseDouble(match.group(2)));
        return DoubleStream.concat(quotas, DoubleStream.of(taskCpus, Runtime.getRuntime().availableProcessors()))
                .filter(cpus -> cpus > 0).min().orElseThrow();
    }
}
