package aetherinfra.supervisor;

import module java.base;

/** The few facts that a slot keeps for its next container. It works without them if the volume fails. */
final class Notes {
    /** Has a line `NUMBER TIME REASON` for each of the last restarts. */
    private static final String RESTARTS = "restarts";
    /** Exists from the start of a process until its end has been recorded. */
    private static final String RUNNING = "running";
    /** Exists from a stop by the platform until the slot serves again. */
    private static final String LAST_STOP = "last-stop";
    private static final int KEPT_RESTARTS = 3;

    private final Volume volume;
    /** Identifies the peers' addresses. After these have changed, it is no surprise that the peers do not respond. */
    private final String network;
    private volatile List<String> restarts;
    private volatile Json lastStop = Json.MISSING;
    private boolean isRunning;

    Notes(Volume volume, String network) {
        this.volume = volume;
        this.network = network;
        restarts = read(RESTARTS).orElse("").lines().filter(line -> line.matches("[0-9]{1,9} [0-9]+ .*")).toList();
        isRunning = read(RUNNING).isPresent();
        try {
            lastStop = Json.parse(read(LAST_STOP).orElse("null"));
        } catch (IOException _) {
            // A damaged note counts as none.
        }
    }

    synchronized void recordStart() {
        isRunning = true;
        write(RUNNING, "");
    }

    /** Records one reason for the end of each process. Returns false if no process was running. */
    synchronized boolean recordEnd(String reason) {
        if (!isRunning) {
            return false;
        }
        isRunning = false;
        var line = (countRestarts() + 1) + " " + Clock.unixSeconds() + " " + reason;
        var earlier = restarts.stream().skip(Math.max(0, restarts.size() + 1 - KEPT_RESTARTS));
        restarts = Stream.concat(earlier, Stream.of(line)).toList();
        write(RESTARTS, String.join("\n", restarts) + "\n");
        delete(RUNNING);
        return true;
    }

    int countRestarts() {
        var lines = restarts;
        return lines.isEmpty() ? 0 : Integer.parseInt(lines.getLast().split(" ")[0]);
    }

    /** The value of the key `restarts.SLOT`. */
    String formatRestarts() {
        return String.join(";", restarts);
    }

    void recordDeparture(Snapshot.Departure departure) {
        write(LAST_STOP, Json.format(Map.of("time", Clock.unixSeconds() + "", "network", network,
                "revision", departure.revision(), "members", departure.members())));
    }

    Optional<Snapshot.Departure> departure() {
        var note = lastStop;
        if (!note.get("network").text().equals(network) || !note.get("time").text().matches("[0-9]{1,18}")
                || Clock.unixSeconds() - Long.parseLong(note.get("time").text()) > Timeouts.CUT_OFF) {
            return Optional.empty();
        }
        return Optional.of(new Snapshot.Departure(note.get("revision").text(), note.get("members").number()));
    }

    void forgetDeparture() {
        if (lastStop.value() != null) {
            lastStop = Json.MISSING;
            delete(LAST_STOP);
        }
    }

    private Optional<String> read(String name) {
        return attempt(root -> Files.readString(root.resolve(name)));
    }

    private void write(String name, String text) {
        attempt(root -> Files.writeString(root.resolve(name), text));
    }

    private void delete(String name) {
        attempt(root -> Files.deleteIfExists(root.resolve(name)));
    }

    /** The deadline is short, because the watcher waits. */
    private <T> Optional<T> attempt(Volume.Access<T> access) {
        try {
            return Optional.of(volume.access(Timeouts.REQUEST, access));
        } catch (IOException _) {
            return Optional.empty();
        }
    }
}
