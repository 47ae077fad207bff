package aetherinfra.supervisor;

import module java.base;

/**
 * What a supervisor tells the others, at `/slot` on its health port. Two versions run side by side during an update, so
 * a field must keep its name and its meaning.
 *
 * @param id the id of the slot's current process, or of its next one while it waits
 * @param roster the ids with which the process has committed to form a cluster; empty if it joins one
 * @param voters the electorate that the process has installed
 * @param seats the number of voters that its cluster should have; 0 until that is known
 * @param size the number of core nodes in the slot's own settings
 * @param revision the hash of the pod's template; empty outside Kubernetes
 */
record Report(
        String id, Phase phase, List<String> roster, List<String> voters, int seats, int size, String revision, Set<Flag> flags) {

    /** The life of one id. A process either forms a cluster or joins one, and it decides that only once. */
    enum Phase {
        /** Aether does not run. */
        WAITING,
        /** Aether runs, and has never had a seat. */
        STARTING,
        /** Aether has had a seat, but does not run the applications yet. */
        SEATED,
        JOINED
    }

    enum Flag {
        /** The process is a voter, and reaches a quorum. */
        VOTES,
        /** It also knows a leader, and is not about to stop. */
        MEMBER,
        SERVING,
        WRITES_FAIL
    }

    static Report parse(Json json) {
        var names = json.get("flags").texts();
        var flags = Stream.of(Flag.values()).filter(flag -> names.contains(flag.name())).collect(Collectors.toSet());
        return new Report(json.get("id").text(), Phase.valueOf(json.get("phase").text()), json.get("roster").texts(),
                json.get("voters").texts(), json.get("seats").number(), json.get("size").number(),
                json.get("revision").text(), flags);
    }

    Map<String, Object> toMap() {
        return Map.of("id", id, "phase", phase, "roster", roster, "voters", voters, "seats", seats, "size", size,
                "revision", revision, "flags", new TreeSet<>(flags));
    }

    boolean has(Flag flag) {
        return flags.contains(flag);
    }

    @Override
    public String toString() {
        return (id + "," + phase + ",size=" + size + ",seats=" + seats
                + new TreeSet<>(flags).stream().map(flag -> "," + flag).collect(Collectors.joining())).toLowerCase(Locale.ROOT);
    }
}
