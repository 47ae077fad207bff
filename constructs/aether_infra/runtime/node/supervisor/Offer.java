package aetherinfra.supervisor;

import module java.base;
import protocol.Protocol;

/**
 * What a core node tells a worker. Two versions run side by side during an update, so a field must keep its name.
 *
 * @param isApplied whether the core nodes run the record. Until then, it can be undone
 * @param epoch the time at which the core nodes last started without their state
 * @param isChanging whether a deployment is in progress
 * @param failing the applications that do not start on the core nodes either, by name
 */
record Offer(Desired record, boolean isApplied, long epoch, boolean isChanging, List<String> failing) {
    /** Returns nothing after a restart of all nodes, while the record is missing only because they have yet to restore it. */
    static Optional<Offer> of(Map<String, String> keys, int coreNodes, Map<String, Status.ApplicationState> states) throws IOException {
        var record = Desired.parse(keys.getOrDefault(Protocol.KEY_DESIRED, ""));
        var volumes = keys.keySet().stream().filter(key -> key.startsWith(Protocol.KEY_NODE + ".")).map(keys::get).toList();
        boolean isEmpty = volumes.size() >= Quorum.of(coreNodes) && volumes.stream().allMatch(each -> each.startsWith("0 "));
        var epoch = keys.getOrDefault(Protocol.KEY_EPOCH, "");
        if ((record.generation() == 0 && !isEmpty) || !epoch.matches("[0-9]{1,18}")) {
            return Optional.empty();
        }
        boolean isApplied = Long.toString(record.generation()).equals(keys.getOrDefault(Protocol.KEY_APPLIED, "0"));
        boolean isLocked = keys.keySet().stream().anyMatch(key -> key.startsWith(Protocol.KEY_LOCK + "."));
        // An application is also down for a moment after a restart, so the leader must have called it stalled.
        var failing = Stream.of(keys.getOrDefault(Protocol.KEY_STALLED, "").split(";"))
                .map(step -> Desired.nameOf(step.split(" ")[0]))
                .filter(name -> states.containsKey(name) && !states.get(name).isRunning());
        return Optional.of(new Offer(record, isApplied, Long.parseLong(epoch), isLocked, failing.toList()));
    }

    static Offer parse(Json json) throws IOException {
        return new Offer(Desired.parse(json.get("record").text()), json.get("isApplied").isTrue(),
                Long.parseLong(json.get("epoch").text()), json.get("isChanging").isTrue(), json.get("failing").texts());
    }

    String format() {
        return Json.format(Map.of("record", record.toString(), "isApplied", isApplied, "epoch", Long.toString(epoch),
                "isChanging", isChanging, "failing", failing));
    }
}
