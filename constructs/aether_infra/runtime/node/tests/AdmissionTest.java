package aetherinfra.overload;

import static aetherinfra.overload.SimulatedNode.MIB;

import aetherinfra.overload.SimulatedNode.Request;
import aetherinfra.overload.SimulatedNode.Work;
import module java.base;

/// What the admission starts and rejects on a [SimulatedNode]. The property `seeds` repeats each case with other arrivals.
final class AdmissionTest {
    private static final int SEEDS = Integer.getInteger("seeds", 1);

    /// @param capacity the requests that the node can serve in a second
    private record Service(String name, double capacity, Work work) {
        Service(String work, double capacity) {
            this(work, capacity, (_, _) -> work);
        }
    }

    private static final Service CPU = new Service("cpu:140", 7);
    private static final Service POOL = new Service("pool:200", 20);
    private static final List<Service> SERVICES = List.of(
            CPU,
            POOL,
            new Service("pool:20", 200),
            new Service("wait:100 cpu:20", 50),
            new Service("wait:100 shared:20", 50),
            new Service("half cached", 40, (_, random) -> random.nextBoolean() ? "wait:2" : "pool:200"),
            new Service("mostly cached", 200, (_, random) -> random.nextInt(10) > 0 ? "wait:10" : "pool:200"));

    private AdmissionTest() {}

    /// Runs the cases on warm nodes, and reports all that fail.
    private static void check(Map<String, Consumer<SimulatedNode>> cases) {
        var failures = new ArrayList<String>();
        new TreeMap<>(cases).forEach((name, test) -> {
            for (int seed = 0; seed < SEEDS; seed++) {
                try {
                    test.accept(SimulatedNode.createWarm(seed));
                } catch (AssertionError error) {
                    failures.add(name + " with seed " + seed + ": " + error.getMessage());
                }
            }
        });
        require(failures.isEmpty(), failures);
    }

    private static void checkServices(
            List<Service> services, List<Integer> sizes, Function<Service, ObjIntConsumer<SimulatedNode>> test) {
        var cases = new HashMap<String, Consumer<SimulatedNode>>();
        for (var service : services) {
            sizes.forEach(size -> cases.put(service.name + " at " + size, node -> test.apply(service).accept(node, size)));
        }
        check(cases);
    }

    private static void require(boolean condition, Object context) {
        if (!condition) {
            throw new AssertionError(context);
        }
    }

    private static long count(List<Request> requests, Predicate<Request> condition) {
        return requests.stream().filter(condition).count();
    }

    private static void requireAll(List<Request> requests, String what, Predicate<Request> condition) {
        long others = count(requests, condition.negate());
        require(!requests.isEmpty() && others == 0, others + " of " + requests.size() + " are not " + what);
    }

    private static void requireUndisturbed(List<Request> requests) {
        requireAll(requests, "started at once", each -> each.isServed() && each.waited() < 0.01);
    }

    private static void requireCapacity(List<Request> flood, double capacity, double from, double until) {
        long served = count(flood, each -> each.isServed() && each.end >= from && each.end < until && each.end - each.arrival < 5);
        require(served >= 0.85 * capacity * (until - from), "only " + served / (until - from) + " a second are in time");
    }

    private static Work slowDown(double toSeconds) {
        return (second, _) -> "wait:" + 1000 * Math.min(toSeconds, 0.05 + second / 2);
    }

    static void testAFloodIsServedAtCapacityAndHarmsNoOtherLoad() {
        checkServices(SERVICES, List.of(2, 8), service -> (node, factor) -> {
            var flood = node.load("main", service.work, factor * service.capacity, 0, 45);
            var others = node.load("other", "cpu:0.1 wait:50", 20, 0, 45);
            var later = node.load("main", "wait:3000", 30, 53, 58);
            node.run();
            requireCapacity(flood, service.capacity, 15, 45);
            requireAll(flood, "over after the flood", each -> each.end < 53);
            long brief = count(flood, each -> each.arrival > 20 && each.waited() < 0.3);
            require(brief > count(flood, each -> each.arrival > 20) / 2, "only " + brief + " wait briefly");
            requireUndisturbed(others);
            requireUndisturbed(later);
        });
    }

    static void testAQueueBehindASlowCacheIsFoundLater() {
        Work work = (_, random) -> "wait:" + 40 * random.nextExponential() + (random.nextBoolean() ? "" : " pool:200");
        checkServices(List.of(new Service("a slow cache", 40, work)), List.of(2, 8), service -> (node, factor) -> {
            var flood = node.load("main", work, factor * service.capacity, 0, 45);
            node.run();
            requireCapacity(flood, service.capacity, 25, 45);
        });
    }

    static void testASlightOverloadIsFoundLater() {
        checkServices(List.of(CPU, POOL), List.of(120), service -> (node, percent) -> {
            var flood = node.load("main", service.work, percent * service.capacity / 100, 0, 150);
            node.run();
            requireAll(flood, "decided within 10 s", each -> each.arrival < 90 || each.end - each.arrival < 10);
        });
    }

    static void testABatchJobAndTheUsersBesideItLoseNothing() {
        checkServices(SERVICES, List.of(8, 50, 200), service -> (node, connections) -> {
            var job = node.batch(service.work, connections, 0, connections / 100.0, 60);
            var users = node.load("main", service.work, service.capacity / 5, -5, 60);
            node.run();
            requireAll(job, "served", Request::isServed);
            requireAll(users, "served", Request::isServed);
        });
    }

    static void testBatchJobsThatBeginGraduallyLoseNothing() {
        Work work = (_, _) -> "cpu:80";
        check(Map.of(
                "connections that open within 4 s", node -> {
                    var job = node.batch(work, 200, 0, 4, 60);
                    node.run();
                    requireAll(job, "served", Request::isServed);
                },
                "three jobs, 3 s apart", node -> {
                    var jobs = Stream.of(0, 3, 6).map(second -> node.batch(work, 50, second, 0.1, 60)).toList();
                    node.run();
                    jobs.forEach(job -> requireAll(job, "served", Request::isServed));
                }));
    }

    static void testABatchJobDoesNotProlongAFlood() {
        checkServices(List.of(CPU, POOL), List.of(0, 1), service -> (node, retrySeconds) -> {
            node.retrySeconds = retrySeconds;
            node.load("main", service.work, 4 * service.capacity, 0, 30);
            var job = node.batch(service.work, 50, 0, 0.1, 60);
            node.run();
            require(count(job, Request::isRejected) > 0, "the flood was not found");
            requireAll(job, "served after the flood", each -> each.isServed() || each.arrival < 43);
        });
    }

    static void testAFloodOnAethersCarriersDelaysItsTimersOnlyBriefly() {
        for (int milliseconds : List.of(20, 200)) {
            var node = SimulatedNode.createWarm(0);
            node.load("main", "wait:100 shared:" + milliseconds, 8000 / milliseconds, 0, 30);
            node.run();
            require(node.longestQueueOfAether * milliseconds < 4000, node.longestQueueOfAether + " of " + milliseconds + " ms");
        }
    }

    static void testAShortStallOfAFloodedPoolDoesNotEndItsLimit() {
        var node = SimulatedNode.createWarm(0);
        var flood = node.load("main", "pool:200", 160, 0, 25);
        node.load("main", "pool:1500", 4000, 0.5, 0.501);
        node.run();
        requireAll(flood, "limited", each -> each.isRejected() || each.start < 5 || each.end - each.start < 1);
        requireAll(flood, "over after the flood", each -> each.end < 30);
    }

    private static Consumer<SimulatedNode> undisturbed(Work work, double rate, double seconds) {
        return node -> {
            var requests = node.load("main", work, rate, 0, seconds);
            node.run();
            requireUndisturbed(requests);
        };
    }

    static void testAHealthyLoadNeverWaits() {
        check(Map.of(
                "slow requests", undisturbed((_, _) -> "wait:20000", 50, 30),
                "random waits", undisturbed((_, random) -> "wait:" + random.nextInt(10_000), 30, 30),
                "long waits around a mean", undisturbed((_, random) -> "wait:" + Math.abs(random.nextGaussian(6000, 1500)), 30, 30),
                "a dependency that slows gradually", undisturbed(slowDown(2), 30, 20),
                "a dependency that slows at once", undisturbed((second, _) -> second < 5 ? "wait:50" : "wait:8000", 30, 20),
                "a dependency that stalls", undisturbed((second, _) -> "wait:" + Math.max(50, second > 3 ? 1000 * (10 - second) : 0), 30, 20),
                "a pool at 85 %", undisturbed((_, _) -> "pool:200", 17, 30),
                "a cache before a slow dependency", undisturbed((_, random) -> random.nextBoolean() ? "wait:2" : "wait:8000", 60, 30),
                "cache hits, queries and a few slow calls", undisturbed(
                        (_, random) -> random.nextInt(20) == 0 ? "wait:2500" : random.nextBoolean() ? "wait:1" : "pool:160", 33, 30),
                "a few long computations", node -> {
                    node.load("main", "cpu:2000", 5, 0, 1);
                    undisturbed((_, _) -> "cpu:1", 20, 10).accept(node);
                }));
    }

    private static Consumer<SimulatedNode> served(Work work, double burst, double rate, double seconds) {
        return node -> {
            var requests = new ArrayList<>(node.load("main", work, rate, 0, seconds));
            requests.addAll(node.load("main", work, burst / 0.4, 0, 0.4));
            node.run();
            requireAll(requests, "served", Request::isServed);
        };
    }

    static void testAnUnclearLoadMayWaitButIsServedWhole() {
        check(Map.of(
                "70 % CPU", served((_, _) -> "cpu:20", 0, 35, 30),
                "a burst of computations", served((_, _) -> "cpu:20", 400, 20, 20),
                "a burst on a pool", served((_, _) -> "pool:200", 160, 8, 20),
                "twice the capacity for four seconds", served((_, _) -> "cpu:20", 0, 100, 4),
                "a dependency that slows to 8 s", served(slowDown(8), 0, 30, 40),
                "a cache before a dependency that slows to 8 s", served(
                        (second, random) -> random.nextBoolean() ? "wait:2" : slowDown(8).describe(second, random), 0, 60, 40),
                "blocking in native code", served((_, _) -> "native:500", 0, 200, 10)));
    }

    static void testSlowRequestsWhoseLatenciesVaryAreNeverRejected() {
        for (int seed = 0; seed < 10; seed++) {
            served((_, random) -> "wait:" + Math.abs(random.nextGaussian(6000, 1500)), 0, 30, 30).accept(SimulatedNode.createWarm(seed));
        }
    }

    static void testAColdNodeMayFallFurtherBehind() {
        for (var isCold : List.of(true, false)) {
            var node = isCold ? new SimulatedNode(0, 0, MIB) : SimulatedNode.createWarm(0);
            var requests = node.load("main", "cpu:20", 100, 0, 10);
            node.run();
            require(count(requests, Request::isRejected) == 0 == isCold, isCold);
        }
    }

    static void testTheFixedLimitCountsAllRoutesAndLetsARequestWaitBriefly() {
        var node = new SimulatedNode(0, 2, MIB);
        var requests = Stream.of(0.0, 0.001, 0.5, 0.9, 1.5).map(second -> node.send("route " + second, "wait:1000", second, 0)).toList();
        node.run();
        var outcomes = requests.stream().map(each -> (each.isServed() ? "served " : "rejected ") + Math.round(each.waited() * 20) * 50).toList();
        require(outcomes.equals(List.of("served 0", "served 0", "rejected 250", "served 100", "served 0")), outcomes);
    }

    static void testARequestWithoutAResponseFreesItsPlaceAfterTheTimeout() {
        var node = new SimulatedNode(0, 1, MIB);
        node.send("main", "wait:100000", 0, 0);
        var before = node.send("main", "cpu:1", 64, 0);
        var after = node.send("main", "cpu:1", 66, 0);
        node.run();
        require(before.isRejected() && after.isServed(), "the place is freed at another time");
    }

    static void testNoRequestStartsAfterItsTimeout() {
        var node = SimulatedNode.createWarm(0);
        var requests = Stream.generate(() -> node.send("main", "cpu:5000", 0, 0)).limit(20).toList();
        node.run();
        requireAll(requests, "decided in time", each -> each.isServed() ? each.waited() < 65 : Math.abs(each.waited() - 65) < 0.02);
        require(count(requests, Request::isRejected) == 4, count(requests, Request::isRejected));
    }

    static void testAFloodIsFoundAlthoughItsLineHasNoMemoryToGrow() {
        var node = SimulatedNode.createWarm(0);
        var flood = IntStream.range(0, 20_000).mapToObj(i -> node.send("main", "cpu:100", i / 1000.0, MIB / 100)).toList();
        node.run();
        requireCapacity(flood, 10, 10, 20);
    }

    static void testWaitingRequestsHoldBoundedMemoryAndTheLongestLinePays() {
        var node = new SimulatedNode(0, 0, 10 * MIB);
        var uploads = IntStream.range(0, 100).mapToObj(i -> node.send("main", "cpu:100", i / 1000.0, MIB)).toList();
        var others = IntStream.range(0, 30).mapToObj(i -> node.send("other", "cpu:10", 0.1 + i / 300.0, MIB / 8)).toList();
        node.run();
        long held = Stream.concat(uploads.stream(), others.stream()).filter(each -> each.start > 0.2).mapToLong(each -> each.bytes).sum();
        require(held > 9 * MIB && held <= 10 * MIB, held);
        requireAll(others, "served", Request::isServed);
    }
}
