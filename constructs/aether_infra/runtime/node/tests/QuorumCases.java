package aetherinfra.supervisor;

import module java.base;

/** Reads lines `NODE STATE...` for `node-1`, `node-2` and so on, and prints for each whether the node may stop. */
final class QuorumCases {
    private QuorumCases() {}

    static void main() {
        for (var line = IO.readln(); line != null; line = IO.readln()) {
            var words = line.split(" ");
            var states = new LinkedHashMap<String, Quorum.State>();
            IntStream.range(1, words.length).forEach(number -> states.put("node-" + number, Quorum.State.valueOf(words[number].toUpperCase(Locale.ROOT))));
            IO.println(Quorum.blockingNodes(words[0], states).isEmpty());
        }
    }
}
