package aetherinfra.supervisor;

import module java.base;

/** What the stack tells a node: its environment variables, and the arguments of `start.sh`. */
record Settings(Map<String, String> variables, boolean isWorker, boolean hasRepairs, List<String> command) {
    /** Reads the variables as UTF-8. `System.getenv` would damage a password in an image without a UTF-8 locale. */
    static Settings read(String[] arguments) throws IOException {
        var variables = new HashMap<String, String>();
        for (var entry : new String(Files.readAllBytes(Path.of("/proc/self/environ")), StandardCharsets.UTF_8).split("\0")) {
            var parts = entry.split("=", 2);
            variables.put(parts[0], parts.length == 2 ? parts[1] : "");
        }
        boolean isWorker = arguments[0].equals("worker");
        if (isWorker && variables.getOrDefault("NODE_ID", "").isEmpty()) {
            variables.put("NODE_ID", "worker-" + HexFormat.of().toHexDigits(new SecureRandom().nextInt()));
        }
        var rest = List.of(arguments).subList(isWorker ? 1 : 0, arguments.length);
        return new Settings(variables, isWorker, rest.getFirst().equals("on"), rest.subList(1, rest.size()));
    }

    String text(String name) {
        return variables.getOrDefault(name, "");
    }

    private int number(String name, int standard) {
        return text(name).isEmpty() ? standard : Integer.parseInt(text(name));
    }

    private int number(String name) {
        return Integer.parseInt(text(name));
    }

    String slotName() {
        return text("NODE_ID");
    }

    /** Every slot. Those that a resize is about to remove come last. */
    List<Slot> slots() {
        return Slot.parseList(text("CLUSTER_PEERS"));
    }

    Slot ownSlot() {
        return slots().stream().filter(slot -> slot.name().equals(slotName())).findAny()
                .orElseThrow(() -> new StartFailure("it is a core node, but CLUSTER_PEERS does not list " + slotName()));
    }

    /** The number of slots that are not retiring. */
    int size() {
        return number("CORE_MAX");
    }

    /** The hash of the pod's template. It is empty outside Kubernetes. */
    String revision() {
        return text("SLOT_REVISION");
    }

    int healthPort() {
        return number("HEALTH_PORT");
    }

    int managementPort() {
        return number("MANAGEMENT_PORT");
    }

    int applicationPort() {
        return number("AETHER_INFRA_APPLICATION_PORT");
    }

    /** How long the load balancer needs after SIGTERM. It is 0 on a platform that deregisters a node first. */
    int stopDrainSeconds() {
        return number("DRAIN_SECONDS", 0);
    }

    /** Fargate limits the CPU of a task, whose cgroup a container cannot see. It is 0 on other platforms. */
    double taskCpus() {
        return number("AETHER_INFRA_CPU_UNITS", 0) / 1024.0;
    }

    Snapshot.Platform platform() {
        int interval = number("INTERVAL_SECONDS");
        return new Snapshot.Platform(number("START_SECONDS"), interval, interval * number("AETHER_INFRA_DRAIN_CHECKS", 3));
    }

    @Override
    public String toString() {
        return "the settings of " + slotName(); // The variables contain secrets.
    }
}
