package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import module java.base;

/**
 * All that a decision may depend on.
 *
 * @param own this slot's report
 * @param sightings the result of a request to each slot, including this one, in the order of CLUSTER_PEERS
 * @param conditions the conditions that hold, each with the seconds for which it has held
 * @param departure what this slot saw when the platform last stopped it
 */
record Snapshot(
        Report own,
        List<Sighting> sightings,
        Aether.View view,
        Applications applications,
        Map<Condition, Integer> conditions,
        Optional<Departure> departure,
        Platform platform) {

    /** Whether this node runs the slices that it should run. */
    enum Applications { UNKNOWN, COMPLETE, MISSING_EVERYWHERE, MISSING_HERE }

    enum Condition {
        /** The current phase. It always holds. */
        PHASE,
        /** Aether has responded at least once. */
        LIVE,
        /** Aether runs, but its management API does not respond. The view is then the last known one. */
        SILENT,
        /** Its application port does not respond either, and it uses no CPU. */
        FROZEN,
        OVERLOADED,
        WRITES_FAIL,
        /** The consensus keeps deciding, but never commits one of this node's writes. That can use all of the CPU. */
        LIVELOCKED,
        /** The node has joined, and is out of the load balancer. */
        IDLE,
        /** This node's pod is ready. */
        READY,

        // The others follow from the reports: see `derivedConditions`.
        /** Enough slots wait to form a cluster. */
        ENOUGH_WAIT,
        /** A quorum of the other slots votes, and this node does not. */
        ISOLATED,
        /** This node reaches enough slots to form a new cluster, but neither it nor a quorum of them votes. */
        NO_QUORUM
    }

    static final Set<Condition> DERIVED = Set.of(Condition.ENOUGH_WAIT, Condition.ISOLATED, Condition.NO_QUORUM);

    /** The settings of the health checks. After `drainSeconds`, every load balancer has noticed a change. */
    record Platform(int startSeconds, int intervalSeconds, int drainSeconds) {}

    /** The pod's revision, and the number of other slots that were members. */
    record Departure(String revision, int members) {}

    boolean is(Condition condition) {
        return conditions.containsKey(condition);
    }

    boolean hasLasted(Condition condition, int seconds) {
        return conditions.getOrDefault(condition, -1) >= seconds;
    }

    String slotName() {
        return Slot.nameOf(own.id());
    }

    /** This slot's index in CLUSTER_PEERS. */
    int position() {
        return sightings.stream().map(each -> each.slot().name()).toList().indexOf(slotName());
    }

    /** The slots that are not retiring. */
    List<Sighting> staying() {
        return sightings.subList(0, own.size());
    }

    List<Sighting> others() {
        return sightings.stream().filter(each -> !each.slot().name().equals(slotName())).toList();
    }

    int countOthers(Flag flag) {
        return (int) others().stream().filter(each -> each.has(flag)).count();
    }

    /** The voters that Aether's failure detector holds alive. */
    Set<String> liveVoters() {
        return own.voters().stream().filter(view.present()::contains).collect(Collectors.toSet());
    }

    boolean isPod() {
        return !own.revision().isEmpty();
    }

    /** Whether a process has certainly ended, because its slot has another one. A slot that is silent proves nothing. */
    boolean hasEnded(String id) {
        var slot = Slot.nameOf(id);
        if (slot.equals(slotName())) {
            return !id.equals(own.id());
        }
        return others().stream().filter(each -> each.slot().name().equals(slot))
                .anyMatch(each -> each.matches(report -> !report.id().equals(id)));
    }

    /** Whether so many voters have ended that the electorate can never decide again, not even to replace them. */
    boolean isDoomed(List<String> voters) {
        return voters.stream().filter(id -> !hasEnded(id)).count() < Quorum.of(voters.size());
    }

    /** The other slots that have a seat in a cluster that may still work. */
    List<Sighting> seatedOthers() {
        return others().stream()
                .filter(each -> each.matches(report -> report.voters().contains(report.id()) && !isDoomed(report.voters())))
                .toList();
    }

    /** The number of seats of the running cluster; 0 if there is none. */
    int seats() {
        var reports = Stream.concat(Stream.of(own), seatedOthers().stream().flatMap(each -> each.report().stream()));
        // A cluster that has formed without one slot begins with an even number.
        return reports.filter(each -> !each.voters().isEmpty())
                .mapToInt(each -> (each.seats() > 0 ? each.seats() : each.voters().size()) | 1)
                .max().orElse(0);
    }

    /** Whether the rule of `Quorum` lets a slot stop. */
    boolean mayStop(String slot) {
        var states = new LinkedHashMap<String, Quorum.State>();
        sightings.stream().limit(Math.max(seats(), position() + 1)).forEach(each -> states.put(each.slot().name(), each.state()));
        states.put(slotName(), own.has(Flag.VOTES) ? Quorum.State.UP : Quorum.State.DOWN);
        return Quorum.blockingNodes(slot, states).isEmpty();
    }

    /** Whether this node reaches enough slots that they could form a cluster after a restart. */
    boolean reachesEnoughSlots() {
        return staying().stream().filter(each -> each.report().isPresent()).count() >= Formation.neededSlots(this);
    }

    /** The conditions that follow from the reports alone. The watcher adds how long each has held. */
    Set<Condition> derivedConditions() {
        var derived = EnumSet.noneOf(Condition.class);
        if (Formation.waiting(this).size() >= Formation.neededSlots(this)) {
            derived.add(Condition.ENOUGH_WAIT);
        }
        var voting = others().stream().flatMap(each -> each.report().stream()).filter(each -> each.has(Flag.VOTES)).toList();
        boolean isQuorum = voting.stream().anyMatch(each -> voting.size() >= Quorum.of(each.voters().size()));
        boolean isRemoved = voting.stream().noneMatch(each -> each.voters().contains(own.id()));
        if (isQuorum && (!own.has(Flag.VOTES) || isRemoved)) {
            derived.add(Condition.ISOLATED);
        } else if (!own.has(Flag.VOTES) && reachesEnoughSlots()) {
            derived.add(Condition.NO_QUORUM);
        }
        return derived;
    }

    Snapshot withConditions(Map<Condition, Integer> changed) {
        return new Snapshot(own, sightings, view, applications, changed, departure, platform);
    }

    Snapshot withOwn(Report changed) {
        return new Snapshot(changed, sightings, view, applications, conditions, departure, platform);
    }

    /** One line for the log. It has no brackets or semicolons, which delimit it in the history of restarts. */
    @Override
    public String toString() {
        var words = new ArrayList<>(List.of("self:" + own, "applications:" + applications, "leader:" + view.leader()));
        words.add("voters:" + String.join(",", own.voters()));
        new TreeMap<>(conditions).forEach((condition, seconds) -> words.add(condition + ":" + seconds + "s"));
        others().forEach(each -> words.add("peer:" + each));
        return String.join(" ", words).toLowerCase(Locale.ROOT);
    }
}
