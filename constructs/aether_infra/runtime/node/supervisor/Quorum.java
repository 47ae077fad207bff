package aetherinfra.supervisor;

import module java.base;

/** The rule that decides whether a core node may stop. It must pass the same cases as `cluster/quorum.py`. */
final class Quorum {
    /** What is known about a core node. An `UNKNOWN` node counts as neither up nor down. */
    enum State { UP, DOWN, UNKNOWN }

    private Quorum() {}

    static int of(int size) {
        return size / 2 + 1;
    }

    /** The core nodes that must be up before `node` may stop. There are none if it is down, or if no quorum is left. */
    static List<String> blockingNodes(String node, SequencedMap<String, State> states) {
        if (states.get(node) == State.DOWN || 2 * Collections.frequency(states.values(), State.DOWN) >= states.size()) {
            return List.of();
        }
        return states.keySet().stream().filter(other -> !other.equals(node) && states.get(other) != State.UP).toList();
    }
}
