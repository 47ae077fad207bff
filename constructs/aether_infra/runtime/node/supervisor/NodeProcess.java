package aetherinfra.supervisor;

import module java.base;

/** One running Aether. A custom command may start Java as a child, so signals and CPU time cover all descendants. */
final class NodeProcess {
    private static final Pattern ERROR =
            Pattern.compile("FATAL|Exception in thread .main|Caused by: |Error|Unrecognized|Invalid|Improperly|aether-infra: ");
    private static final String CANNOT_START = "aether-infra: the node cannot start: ";
    private static final int MAX_CAUSE = 1000;

    private final Process process;
    private final Thread relay;
    private final String oomKills = countOomKills();
    private final StringBuffer errors = new StringBuffer();

    NodeProcess(ProcessBuilder builder) {
        try {
            process = builder.redirectInput(new File("/dev/null")).redirectOutput(ProcessBuilder.Redirect.INHERIT).start();
        } catch (IOException error) {
            throw new StartFailure(error.getMessage());
        }
        relay = Thread.ofPlatform().daemon().name("relay").start(this::relayErrors);
    }

    /** Copies standard error to the log. Aether's other threads would keep Java alive after its main thread has failed. */
    private void relayErrors() {
        try (var reader = process.errorReader(StandardCharsets.UTF_8)) {
            for (var line = reader.readLine(); line != null; line = reader.readLine()) {
                System.err.println(line);
                if (errors.length() < MAX_CAUSE && ERROR.matcher(line).lookingAt()) {
                    errors.append(line.replace(CANNOT_START, "")).append(' ');
                }
                if (line.startsWith("Exception in thread \"main\"")) {
                    CompletableFuture.delayedExecutor(2, TimeUnit.SECONDS).execute(() -> stop(0));
                }
            }
        } catch (IOException _) {
            // The process has ended.
        }
    }

    boolean isRunning() {
        return process.isAlive();
    }

    Duration cpuTime() {
        return Cpu.sum(listProcesses().stream());
    }

    /** Sends SIGTERM, and SIGKILL after some seconds. Returns false if a process still exists, as it can on a hung disk. */
    boolean stop(int seconds) {
        var processes = listProcesses();
        processes.forEach(ProcessHandle::destroy);
        awaitExit(processes, seconds);
        processes.forEach(ProcessHandle::destroyForcibly);
        return awaitExit(processes, Timeouts.DISK);
    }

    private List<ProcessHandle> listProcesses() {
        return Stream.concat(Stream.of(process.toHandle()), process.descendants()).toList();
    }

    private static boolean awaitExit(List<ProcessHandle> processes, int seconds) {
        var clock = new Clock();
        while (processes.stream().anyMatch(ProcessHandle::isAlive) && clock.seconds() < seconds) {
            Clock.sleep(0.1);
        }
        return processes.stream().noneMatch(ProcessHandle::isAlive);
    }

    /** Why a process has ended before it responded. */
    String explainFailedStart() {
        try {
            relay.join(Duration.ofSeconds(1));
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
        if (errors.indexOf("Unknown cloud provider: slots") >= 0) {
            return "the command does not pass JAVA_TOOL_OPTIONS to Java";
        }
        if (errors.isEmpty()) {
            return describeExit() + ": see the lines above";
        }
        return errors.substring(0, Math.min(errors.length(), MAX_CAUSE)).strip();
    }

    /** The statuses below 128 are listed in `aether/docs/reference/node-operations.md` of Aether's repository. */
    String describeExit() {
        int status = process.exitValue();
        var cause = switch (status) {
            case 2 -> ": it was drained, or was without a quorum for too long";
            case 3 -> ": its heap was full";
            default -> status > 128 ? ": it was killed by signal " + (status - 128) : "";
        };
        if (status == 137 && !countOomKills().equals(oomKills)) {
            cause = ": the kernel killed it, because the container was out of memory";
        }
        return "Java exited with status " + status + cause;
    }

    private static String countOomKills() {
        var files = Cgroup.read("memory.events") + "\n" + Cgroup.read("memory/memory.oom_control");
        return files.lines().filter(line -> line.startsWith("oom_kill ")).collect(Collectors.joining());
    }
}
