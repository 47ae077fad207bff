package aetherinfra.supervisor;

import module java.base;

/** A core node's name and address. They outlive its processes, each of which needs an id that Aether has never seen. */
public record Slot(String name, String host, int clusterPort) {
    private static final Pattern PROCESS_ID = Pattern.compile("(.+)-r[0-9a-f]{12}");

    /** Whether a supervisor has drawn this node id. */
    public static boolean isProcessId(String id) {
        return PROCESS_ID.matcher(id).matches();
    }

    /** The name of the slot in which the process with this id runs. */
    static String nameOf(String id) {
        var match = PROCESS_ID.matcher(id);
        return match.matches() ? match.group(1) : id;
    }

    /** Parses `NAME:HOST:PORT,...`. */
    static List<Slot> parseList(String text) {
        return Stream.of(text.strip().split(",")).map(Slot::parse).toList();
    }

    private static Slot parse(String entry) {
        var parts = entry.split(":");
        if (parts.length != 3 || !parts[2].matches("[0-9]{1,5}")) {
            throw new StartFailure("an entry of CLUSTER_PEERS is not NAME:HOST:PORT: " + entry);
        }
        return new Slot(parts[0], parts[1], Integer.parseInt(parts[2]));
    }

    /** The id is random, because a counter would repeat after the loss of a volume. */
    String drawId() {
        return name + "-r" + HexFormat.of().toHexDigits(new SecureRandom().nextLong(), 12);
    }
}
