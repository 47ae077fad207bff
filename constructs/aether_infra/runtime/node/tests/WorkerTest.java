package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import aetherinfra.supervisor.Decision.Action;
import aetherinfra.supervisor.Report.Flag;
import aetherinfra.supervisor.Report.Phase;
import aetherinfra.supervisor.Snapshot.Applications;
import aetherinfra.supervisor.Snapshot.Condition;
import module java.base;

final class WorkerTest {
    private static Keys keys(String secret, boolean isWorker) {
        return new Keys(new Settings(Map.of("AETHER_CLUSTER_SECRET", secret, "AETHER_API_KEYS", "top:me:a,b:ADMIN"), isWorker, true, List.of()));
    }

    private static Desired record(long generation, String... ids) {
        return new Desired(generation, Stream.of(ids).map(id -> Desired.Row.adopted(id, id.replace("g:", "g:slice-"), 3)).toList());
    }

    private static Version version(String id) {
        return new Version(id, record(1, id).rows());
    }

    private static Offer offer(long epoch, Desired record) {
        return new Offer(record, true, epoch, false, List.of());
    }

    private static byte[] open(Seal seal, byte[] context, byte[] message) throws IOException {
        var plain = new ByteArrayOutputStream();
        seal.read(context, new ByteArrayInputStream(message), plain);
        return plain.toByteArray();
    }

    static void testOnlyTheSupervisorMayChangeAWorker() {
        var keys = keys("secret", true);
        equal("top:me:a,b:VIEWER;" + keys.adminKey() + ":supervisor:service:ADMIN", keys.list());
    }

    static void testAMessageOpensOnlyWholeAndWithItsSecretAndContext() throws IOException {
        var seal = new Seal(keys("secret", false));
        var random = new Random(1);
        for (int length : new int[] {0, 40, 1 << 14, 40_000}) {
            var plain = "password".repeat(length / 8).getBytes(StandardCharsets.UTF_8);
            var output = new ByteArrayOutputStream();
            var salt = seal.write(Seal.REQUEST, new ByteArrayInputStream(plain), output);
            var message = output.toByteArray();
            check(Arrays.equals(plain, open(seal, Seal.REQUEST, message)), length);
            check(!output.toString(StandardCharsets.ISO_8859_1).contains("password"), length);
            fails(IOException.class, () -> open(new Seal(keys("other", false)), Seal.REQUEST, message));
            fails(IOException.class, () -> open(seal, salt, message));
            fails(IOException.class, () -> open(seal, Seal.REQUEST, Arrays.copyOf(message, message.length - 18)));
            for (int turn = 0; turn < 20; turn++) {
                var damaged = message.clone();
                damaged[random.nextInt(damaged.length - 18) % damaged.length] ^= 1 << 6;
                fails(IOException.class, () -> Arrays.equals(plain, open(seal, Seal.REQUEST, damaged)) ? open(seal, salt, message) : "other text");
                fails(IOException.class, () -> open(seal, Seal.REQUEST, Arrays.copyOf(message, random.nextInt(message.length))));
            }
        }
    }

    static void testAMissingRecordIsOfferedOnlyIfAQuorumOfTheVolumesIsEmpty() throws IOException {
        var keys = new HashMap<>(Map.of("aether-infra.epoch", "100", "aether-infra.node.node-1", "0 ok 1"));
        equal(Optional.empty(), Offer.of(keys, 3, Map.of()));
        keys.put("aether-infra.node.node-2", "0 ok 1");
        equal(offer(100, Desired.NONE), Offer.parse(Json.parse(Offer.of(keys, 3, Map.of()).orElseThrow().format())));
        keys.put("aether-infra.node.node-3", "7 ok 1");
        equal(Optional.empty(), Offer.of(keys, 3, Map.of()));
    }

    static void testOnlyAStalledApplicationThatRunsNowhereIsFailing() throws IOException {
        var keys = Map.of("aether-infra.epoch", "100", "aether-infra.desired", record(101, "g:a:1", "g:b:1", "g:c:1").toString(),
                "aether-infra.applied", "100", "aether-infra.stalled", "g:a:1 starting g:a:1;g:b:1 scaling g:slice-b:1");
        var down = new Status.ApplicationState(false, false);
        var offer = Offer.of(keys, 3, Map.of("g:a", down, "g:b", new Status.ApplicationState(true, false), "g:c", down)).orElseThrow();
        equal(List.of("g:a"), offer.failing());
        check(!offer.isApplied(), offer);
    }

    static void testOnlyANewWorkerAcceptsARecordThatIsNotApplied() {
        var first = Wanted.UNKNOWN.accept(new Offer(record(101, "g:a:1"), false, 100, true, List.of()));
        equal(Map.of("g:a", version("g:a:1")), first.versions());
        equal(first, first.accept(new Offer(record(102, "g:a:2"), false, 100, true, List.of())));
        equal(first, first.accept(offer(100, record(100))));
    }

    static void testAWorkerKeepsAnApplicationThatTheCoreNodesHaveLost() {
        var wanted = Wanted.UNKNOWN.accept(offer(100, record(101, "g:a:1")));
        equal(Map.of(), wanted.accept(offer(100, record(102))).versions());
        equal(Map.of(), wanted.accept(offer(200, record(102))).versions());
        equal(Map.of(), wanted.accept(offer(200, record(101, "g:a:1"))).accept(offer(200, record(200))).versions());
        var lost = wanted.accept(offer(200, Desired.NONE)).accept(offer(200, record(200, "g:b:1"))).accept(offer(200, record(201, "g:b:2")));
        equal(Map.of("g:a", version("g:a:1"), "g:b", version("g:b:2")), lost.versions());
        equal(Set.of("g:a"), lost.kept());
        equal(Set.of(), lost.accept(offer(200, record(202, "g:a:1"))).kept());
    }

    /** Returns the blueprints that must exist after an observation. */
    private static List<String> observe(Application application, String wanted, String... running) {
        application.observe(version(wanted), each -> List.of(running).contains(each.id()));
        return application.listNeeded().distinct().toList();
    }

    private static Application serve(String id) {
        var application = new Application();
        observe(application, id);
        observe(application, id, id);
        return application;
    }

    static void testTheOldVersionServesUntilTheNewOneRuns() {
        var application = serve("g:a:1");
        equal(List.of("g:a:1", "g:a:2"), observe(application, "g:a:2", "g:a:1"));
        equal(Optional.of("g:a:1"), application.runningId());
        equal(List.of("g:a:2"), observe(application, "g:a:2", "g:a:1", "g:a:2"));
        equal(List.of("current g:a:2", "previous g:a:1"), application.listRows().map(row -> row.toString().replaceAll(" g:slice.*", "")).toList());
    }

    static void testAVersionThatFailsIsRemovedAndTheOldOneStays() {
        var application = serve("g:a:1");
        observe(application, "g:a:2", "g:a:1");
        application.fail("no database");
        equal(List.of("g:a:1"), observe(application, "g:a:2", "g:a:1"));
        equal(Optional.of("no database"), application.explain(version("g:a:2")));
        check(!application.isLacking(version("g:a:2")) && !application.follows(version("g:a:2")), "serves the old version");
    }

    static void testANewProcessFallsBackToTheVersionThatHasServed() {
        var application = serve("g:a:1");
        application.forgetProcess();
        observe(application, "g:a:2");
        application.fail("no core node sends it");
        equal(List.of("g:a:1"), observe(application, "g:a:2"));
        check(!application.isLacking(version("g:a:2")), "the fallback is starting");
        application.fail("no database");
        equal(List.of(), observe(application, "g:a:2"));
        check(application.isLacking(version("g:a:2")), "both have failed");
    }

    private static Decision decide(Phase phase, boolean leads, Applications applications, Map<Condition, Integer> conditions) {
        var worker = new Worker("worker-1", new Status());
        var own = new Report("worker-1", phase, List.of(), List.of(), 0, 1, "", leads ? Set.of(Flag.VOTES, Flag.MEMBER) : Set.of());
        return worker.decide(new Snapshot(own, worker.observe(), Aether.View.NONE, applications, conditions, Optional.empty(),
                new Snapshot.Platform(180, 10, 30)));
    }

    static void testAWorkerServesOnlyWithItsApplications() {
        equal(Action.JOIN, decide(Phase.WAITING, false, Applications.UNKNOWN, Map.of()).action());
        equal(Action.WAIT, decide(Phase.SEATED, true, Applications.UNKNOWN, Map.of(Condition.PHASE, 9999)).action());
        equal(Action.SERVE, decide(Phase.SEATED, true, Applications.COMPLETE, Map.of()).action());
        equal(Decision.NOTHING, decide(Phase.JOINED, true, Applications.COMPLETE, Map.of(Condition.LIVE, 9999)));
        check(!decide(Phase.JOINED, true, Applications.MISSING_HERE, Map.of()).reason().isEmpty(), "it leaves the load balancer");
        equal(Action.RESTART, decide(Phase.JOINED, false, Applications.COMPLETE, Map.of(Condition.LIVE, 99, Condition.FROZEN, 30)).action());
    }

    private static Path pack(Path directory, Map<String, String> files) throws IOException {
        var jar = directory.resolve("given.jar");
        try (var output = new ZipOutputStream(Files.newOutputStream(jar))) {
            for (var file : new TreeMap<>(files).entrySet()) {
                output.putNextEntry(new ZipEntry(file.getKey()));
                output.write(file.getValue().getBytes(StandardCharsets.UTF_8));
            }
        }
        return jar;
    }

    static void testDataInTheClusterIsFoundInASlice(Path directory) throws IOException {
        var descriptor = """
                resource.0.type=SqlConnector
                resource.0.config=database
                resource.1.type=DurableEntity
                resource.1.config=carts
                stream.publisher.0.config=streams.clicks
                reactive.0.category=stream
                reactive.0.config=streams.views
                publish.topic.0.config=plain
                publish.topic.1.config=orders
                publish.topic.2.config=bills
                """;
        var jar = pack(directory, Map.of("META-INF/slice/A.manifest", descriptor,
                "META-INF/resources.toml", "[plain]\n# durability = 'durable'\n[orders]\ndurability = 'durable'\n"));
        equal(Set.of("[carts]", "[streams.clicks]", "[streams.views]", "[orders]", "[bills]"),
                Jars.listSharedState(jar, "bills = { topic_name = \"x\", durability = \"DURABLE\" }"));
    }

    static void testTheLibrariesOfASliceAreTheLowerBoundsOfTheirRanges(Path directory) throws IOException {
        var jar = pack(directory, Map.of("META-INF/dependencies/A", "[shared]\ng:a:^1.2\ng:b:[2.0,3.0)\n[slices]\ng:c:1\n[infra]\n../g:d:1\ng:e:4"));
        equal(List.of("g:a:1.2", "g:b:2.0", "g:e:4"), Jars.listLibraries(jar));
    }

    static void testAWorkersBlueprintHasNoMigrations(Path directory) throws IOException {
        var jar = pack(directory, Map.of("META-INF/blueprint.toml", "id", "schema/V1__a.sql", "CREATE", "schema/b/V1__b.sql", "CREATE"));
        try (var copy = new ZipFile(Jars.omitMigrations(jar).toFile())) {
            equal(List.of("META-INF/blueprint.toml"), copy.stream().map(ZipEntry::getName).toList());
        }
    }
}
