package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Applications;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/** Builds a snapshot. It starts as a healthy cluster, which `node-1` observes. Slots are numbered from 1. */
final class Scene {
    private final List<Report> reports = new ArrayList<>();
    private final Map<Integer, Sighting.Kind> unseen = new HashMap<>();
    private final Map<Condition, Integer> conditions = new EnumMap<>(Map.of(Condition.PHASE, 0, Condition.LIVE, 0));
    private final Set<String> absent = new HashSet<>();
    private int observer = 1;
    private int derivedSeconds;
    private Applications applications = Applications.COMPLETE;
    private Optional<Snapshot.Departure> departure = Optional.empty();

    Scene(int size) {
        var voters = IntStream.rangeClosed(1, size).mapToObj(number -> id(number, 0)).toList();
        voters.forEach(id -> reports.add(new Report(id, Phase.JOINED, List.of(), voters, size, size, "", Set.of(Flag.VOTES, Flag.MEMBER, Flag.SERVING))));
    }

    static String id(int slot, int generation) {
        return "node-%d-r%012x".formatted(slot, generation);
    }

    Scene seenBy(int slot) {
        observer = slot;
        return this;
    }

    private Scene change(int[] slots, UnaryOperator<Report> change) {
        IntStream.of(slots).forEach(slot -> reports.set(slot - 1, change.apply(reports.get(slot - 1))));
        return this;
    }

    /** These slots have ended their first process. */
    Scene waiting(int... slots) {
        IntStream.of(slots).forEach(slot -> change(new int[] {slot}, old ->
                new Report(id(slot, 1), Phase.WAITING, List.of(), List.of(), 0, old.size(), old.revision(), Set.of())));
        return this;
    }

    /** A slot has started its second process, to form a cluster with those of some slots, or to join one. */
    Scene starting(int slot, int... roster) {
        var ids = IntStream.of(roster).mapToObj(each -> id(each, 1)).toList();
        return change(new int[] {slot}, old -> new Report(id(slot, 1), Phase.STARTING, ids, List.of(), 0, old.size(), old.revision(), Set.of()));
    }

    Scene phase(Phase phase) {
        return change(new int[] {observer}, old -> new Report(old.id(), phase, old.roster(), old.voters(), old.seats(), old.size(), old.revision(), old.flags()));
    }

    Scene flags(Set<Flag> flags, int... slots) {
        return change(slots, old -> new Report(old.id(), old.phase(), old.roster(), old.voters(), old.seats(), old.size(), old.revision(), flags));
    }

    Scene size(int size, int... slots) {
        return change(slots, old -> new Report(old.id(), old.phase(), old.roster(), old.voters(), old.seats(), size, old.revision(), old.flags()));
    }

    /** The first slots are the whole electorate. */
    Scene seats(int seats) {
        var voters = IntStream.rangeClosed(1, seats).mapToObj(number -> id(number, 0)).toList();
        return change(IntStream.rangeClosed(1, seats).toArray(), old ->
                new Report(old.id(), old.phase(), old.roster(), voters, seats, old.size(), old.revision(), old.flags()));
    }

    Scene revision(String revision, int... slots) {
        return change(slots, old -> new Report(old.id(), old.phase(), old.roster(), old.voters(), old.seats(), old.size(), revision, old.flags()));
    }

    Scene unseen(Sighting.Kind kind, int... slots) {
        IntStream.of(slots).forEach(slot -> unseen.put(slot, kind));
        return this;
    }

    /** Aether's failure detector has noticed the end of these slots' first processes. */
    Scene dead(int... slots) {
        IntStream.of(slots).forEach(slot -> absent.add(id(slot, 0)));
        return this;
    }

    Scene since(Condition condition, int seconds) {
        conditions.put(condition, seconds);
        return this;
    }

    Scene neverLive() {
        conditions.remove(Condition.LIVE);
        return this;
    }

    /** For how long the reports have been as they are. */
    Scene lasting(int seconds) {
        derivedSeconds = seconds;
        return since(Condition.PHASE, seconds);
    }

    Scene applications(Applications state) {
        applications = state;
        return this;
    }

    Scene departed(String revision, int members) {
        departure = Optional.of(new Snapshot.Departure(revision, members));
        return this;
    }

    Snapshot snapshot() {
        var sightings = IntStream.rangeClosed(1, reports.size()).mapToObj(number -> new Sighting(
                new Slot("node-" + number, "host-" + number, 8090), "10.0.0." + number,
                unseen.getOrDefault(number, Sighting.Kind.REPORT),
                unseen.containsKey(number) ? Optional.empty() : Optional.of(reports.get(number - 1)))).toList();
        var own = reports.get(observer - 1);
        var present = own.voters().stream().filter(id -> !absent.contains(id)).collect(Collectors.toSet());
        var view = new Aether.View(own.voters(), present, own.has(Flag.VOTES), id(1, 0), true);
        var first = new Snapshot(own, sightings, view, applications, Map.of(), departure, new Snapshot.Platform(180, 10, 30));
        var all = new EnumMap<>(conditions);
        first.derivedConditions().forEach(condition -> all.put(condition, derivedSeconds));
        return first.withConditions(all);
    }

    /** Checks the action, and words of the reason. */
    void decides(Decision.Action action, String words) {
        var decision = Decider.decide(snapshot());
        Tests.check(decision.action() == action && decision.reason().contains(words), decision + " for " + snapshot());
    }

    void serves() {
        Tests.equal(Decision.NOTHING, Decider.decide(snapshot()));
        Tests.check(gates().isServing(), snapshot());
    }

    Gates gates() {
        return Gates.decide(snapshot(), Decider.decide(snapshot()));
    }
}
