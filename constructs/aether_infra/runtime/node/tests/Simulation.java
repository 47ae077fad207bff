package aetherinfra.supervisor;

import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

/**
 * Runs the real decisions of all slots in virtual time, under random kills and partitions, and with outdated reports.
 *
 * <p>The model of Aether has two rules. A roster forms once all of its processes reach each other and have announced it
 * (`GenesisViewAgreement`). A quorum gives a candidate a free seat, or that of a dead voter (`CoreVoterReconciler`).
 */
final class Simulation {
    private static final int STEP_SECONDS = 10;

    /** An electorate, which its processes share. */
    private static final class Cluster {
        final List<String> voters = new ArrayList<>();
    }

    private final class Member {
        final String id;
        final Map<Condition, Integer> since = new EnumMap<>(Map.of(Condition.PHASE, time));
        Phase phase = Phase.WAITING;
        List<String> roster = List.of();
        Cluster cluster;

        Member(int slot) {
            id = Scene.id(slot + 1, nextGeneration++);
        }
    }

    private final int size;
    private final int seed;
    private final Random random;
    private final Member[] members;
    /** Slots reach each other if they are on the same side. */
    private final int[] sides;
    /** Each slot's report as of its last round. */
    private final Report[] published;
    private int time;
    private int nextGeneration;

    Simulation(int size, int seed) {
        this.size = size;
        this.seed = seed;
        random = new Random(seed);
        members = IntStream.range(0, size).mapToObj(Member::new).toArray(Member[]::new);
        sides = new int[size];
        published = IntStream.range(0, size).mapToObj(this::report).toArray(Report[]::new);
    }

    void run() {
        for (int step = 0; step < 150; step++) {
            injectFault();
            step();
        }
        Arrays.fill(sides, 0);
        for (int step = 0; step < 60; step++) {
            step();
        }
        var ids = Stream.of(members).map(member -> member.id).collect(Collectors.toSet());
        for (var member : members) {
            Tests.check(member.phase == Phase.JOINED && ids.equals(Set.copyOf(member.cluster.voters)), "seed " + seed + ": " + List.of(published));
        }
    }

    private void injectFault() {
        int roll = random.nextInt(100);
        if (roll < 8) {
            random.ints(1 + random.nextInt(size), 0, size).forEach(this::restart);
        } else if (roll < 12) {
            Arrays.setAll(sides, _ -> random.nextInt(4) / 3);
        } else if (roll < 18) {
            Arrays.fill(sides, 0);
        }
    }

    private void restart(int slot) {
        members[slot] = new Member(slot);
        published[slot] = report(slot);
    }

    private void step() {
        time += STEP_SECONDS;
        for (int slot : random.ints(2L * size, 0, size).toArray()) {
            runAether(slot);
            runSupervisor(slot);
            var viable = Stream.of(members).map(member -> member.cluster).filter(Objects::nonNull).distinct()
                    .filter(cluster -> isQuorum(cluster, _ -> true));
            Tests.check(viable.count() <= 1, "seed " + seed + " has two clusters at " + time + " s: " + List.of(published));
        }
    }

    private boolean isQuorum(Cluster cluster, IntPredicate isReachable) {
        long alive = IntStream.range(0, size).filter(isReachable).filter(slot -> cluster.voters.contains(members[slot].id)).count();
        return alive >= Quorum.of(cluster.voters.size());
    }

    private void runAether(int slot) {
        var member = members[slot];
        var near = IntStream.range(0, size).filter(other -> sides[other] == sides[slot]).mapToObj(other -> members[other]).toList();
        if (member.phase != Phase.STARTING || member.cluster != null) {
            return;
        }
        var founders = near.stream().filter(other -> other.roster.equals(member.roster)).toList();
        if (!member.roster.isEmpty() && founders.size() == member.roster.size()) {
            var cluster = new Cluster();
            cluster.voters.addAll(member.roster);
            founders.forEach(founder -> founder.cluster = cluster);
        } else if (member.roster.isEmpty()) {
            near.stream().map(other -> other.cluster).filter(Objects::nonNull)
                    .filter(cluster -> isQuorum(cluster, other -> sides[other] == sides[slot]))
                    .findAny().ifPresent(cluster -> seat(member, cluster, near));
        }
    }

    /** An unreachable voter counts as dead, and the dead voter need not be the candidate's own predecessor. */
    private void seat(Member candidate, Cluster cluster, List<Member> near) {
        var dead = cluster.voters.stream().filter(id -> near.stream().noneMatch(other -> other.id.equals(id))).toList();
        if (cluster.voters.size() == size) {
            cluster.voters.remove(dead.get(random.nextInt(dead.size())));
        }
        cluster.voters.add(candidate.id);
        candidate.cluster = cluster;
    }

    private Report report(int slot) {
        var member = members[slot];
        var cluster = member.cluster;
        boolean votes = cluster != null && cluster.voters.contains(member.id) && isQuorum(cluster, other -> sides[other] == sides[slot]);
        return new Report(member.id, member.phase, member.roster, cluster == null ? List.of() : List.copyOf(cluster.voters), 0, size, "",
                votes ? Set.of(Flag.VOTES, Flag.MEMBER) : Set.of());
    }

    private void runSupervisor(int slot) {
        var member = members[slot];
        var own = published[slot] = report(slot);
        var sightings = IntStream.range(0, size).mapToObj(other -> new Sighting(new Slot("node-" + (other + 1), "", 0), "",
                sides[other] == sides[slot] ? Sighting.Kind.REPORT : Sighting.Kind.SILENT,
                Optional.of(published[other]).filter(_ -> sides[other] == sides[slot]))).toList();
        var first = new Snapshot(own, sightings, new Aether.View(own.voters(), Set.of(), true, "", true), Snapshot.Applications.COMPLETE,
                Map.of(), Optional.empty(), new Snapshot.Platform(180, 10, 30));
        var derived = first.derivedConditions();
        member.since.keySet().removeIf(condition -> Snapshot.DERIVED.contains(condition) && !derived.contains(condition));
        derived.forEach(condition -> member.since.putIfAbsent(condition, time));
        var conditions = member.since.entrySet().stream().collect(Collectors.toMap(Map.Entry::getKey, entry -> time - entry.getValue()));
        var decision = Decider.decide(first.withConditions(conditions));
        switch (decision.action()) {
            case FORM, JOIN -> {
                member.roster = decision.roster();
                member.since.put(Condition.LIVE, time);
                enter(member, Phase.STARTING);
            }
            case SIT -> enter(member, Phase.SEATED);
            case SERVE -> enter(member, Phase.JOINED);
            case RESTART -> restart(slot);
            case WAIT, DRAIN -> { }
        }
    }

    private void enter(Member member, Phase phase) {
        member.phase = phase;
        member.since.keySet().removeAll(Snapshot.DERIVED);
        member.since.put(Condition.PHASE, time);
    }
}
