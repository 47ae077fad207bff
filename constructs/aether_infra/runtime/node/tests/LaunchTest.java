package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import module java.base;

final class LaunchTest {
    private static Settings settings(String... namesAndValues) {
        var variables = new HashMap<>(Map.of("AETHER_CLUSTER_NAME", "shop", "HEALTH_PORT", "8071",
                "NODE_ID", "node-1", "CLUSTER_PEERS", "node-1:host-1:8090",
                "AETHER_CLUSTER_SECRET", "secret", "AETHER_API_KEYS", "top:operator:service:ADMIN", "INTERVAL_SECONDS", "10", "START_SECONDS", "180"));
        for (int index = 0; index < namesAndValues.length; index += 2) {
            variables.put(namesAndValues[index], namesAndValues[index + 1]);
        }
        return new Settings(variables, false, true, List.of());
    }

    private static Launch launch(Path tmp, Settings settings) {
        return new Launch(settings, new Keys(settings), tmp, Path.of("/bundle/node.jar"));
    }

    static void testAKeyWithoutAKnownRoleIsAViewer() {
        var keys = new Keys(settings("AETHER_API_KEY", "own", "AETHER_CLIENT_KEY", "client",
                "AETHER_API_KEYS", " bare ;odd:n:r:root;\ntop:n:a,b:admin;own:manager:service:OPERATOR;"));
        equal("own:manager:service:OPERATOR;bare:key-2:service:VIEWER;odd:n:r:VIEWER;top:n:a,b:ADMIN;client:client:service:VIEWER", keys.list());
        equal("top", keys.adminKey());
    }

    static void testANodeWithoutAnAdminKeyOrASecretOrASlotCannotStart() {
        fails(StartFailure.class, () -> new Keys(settings("AETHER_API_KEYS", "key")).adminKey());
        fails(StartFailure.class, () -> new Keys(settings("AETHER_CLUSTER_SECRET", " ")));
        fails(StartFailure.class, () -> settings("NODE_ID", "worker").ownSlot());
    }

    static void testSecretsStayTextInPrivateFiles(Path tmp) throws IOException {
        launch(tmp, settings("NODE_SETTINGS", "password = \"${env:PASSWORD}\"\nrepositories = [\"remote:https://maven.example.com/x\"]",
                "PASSWORD", "a\"$1\\\n${env:X}é", "MAVEN_USERNAME", "<&>")).writeFiles();
        equal("password = \"a\\\"$1\\\\\\n${env:X}é\"", Files.readAllLines(tmp.resolve("aether.toml")).getFirst());
        check(Files.readString(tmp.resolve(".m2/settings.xml")).contains("<id>maven-example-com</id><username>&lt;&amp;&gt;<"), "settings.xml");
        for (var name : List.of("aether.toml", "api-keys", "cluster-secret", ".m2/settings.xml")) {
            equal("rw-------", PosixFilePermissions.toString(Files.getPosixFilePermissions(tmp.resolve(name))));
        }
    }

    static void testAJoiningProcessGetsTheVotersAddressesAndCannotFormACluster(Path tmp) {
        var now = new Scene(5).waiting(1, 2).snapshot();
        var variables = launch(tmp, settings("AETHER_INFRA_SAVED_JAVA_TOOL_OPTIONS", "-Down=1")).describe(now, List.of(), tmp).environment();
        equal("%s:10.0.0.3:8090,%s:10.0.0.4:8090,%s:10.0.0.5:8090".formatted(Scene.id(3, 0), Scene.id(4, 0), Scene.id(5, 0)), variables.get("CLUSTER_PEERS"));
        equal("10.0.0.1", variables.get("AETHER_ADVERTISE_HOST"));
        var options = variables.get("JAVA_TOOL_OPTIONS");
        check(options.matches("-javaagent:/bundle/node.jar=on .*genesis_voters=" + Scene.id(1, 1) + ",nobody .* -Down=1"), options);
    }

    static void testOnlyThisSlotsReportWithTheSameClusterAndSecretCounts() {
        var slot = new Slot("node-2", "host-2", 8090);
        var report = new Scene(3).seenBy(2).snapshot().own();
        BiFunction<Settings, Slot, Sighting> exchange = (sender, addressee) ->
                peers(settings()).read(addressee, "10.0.0.2", peers(sender).format(report));
        equal(Optional.of(report), exchange.apply(settings(), slot).report());
        equal(Sighting.Kind.OTHER_CLUSTER, exchange.apply(settings("AETHER_CLUSTER_SECRET", "new"), slot).kind());
        equal(Sighting.Kind.STRANGER, exchange.apply(settings("AETHER_CLUSTER_NAME", "blog"), slot).kind());
        equal(Sighting.Kind.STRANGER, exchange.apply(settings(), new Slot("node-3", "host-3", 8090)).kind());
        equal(Sighting.Kind.STRANGER, peers(settings()).read(slot, "10.0.0.2", "waiting node-2-r5f3a09c1").kind());
    }

    private static Peers peers(Settings settings) {
        return new Peers(settings, new Keys(settings), new Addresses(settings.ownSlot()));
    }

    static void testAFailedStartNamesItsCause() {
        var process = new NodeProcess(new ProcessBuilder("sh", "-c", "echo noise >&2; echo 'FATAL: bad settings' >&2; exit 65"));
        while (process.isRunning()) {
            Clock.sleep(0.01);
        }
        equal("FATAL: bad settings", process.explainFailedStart());
        equal("Java exited with status 65", process.describeExit());
    }

    static void testAFrozenProcessIsKilled() {
        var process = new NodeProcess(new ProcessBuilder("sh", "-c", "trap '' TERM; kill -STOP $$"));
        check(process.stop(0), "the process has survived");
    }

    static void testAPodDrainsFromItsPreStopHookAndANewNodeDoesNot(Path tmp) throws IOException {
        var signals = new Signals(tmp, settings().platform());
        signals.updateDrain(false);
        signals.updateDrain(true);
        check(!Files.exists(tmp.resolve("draining")), "a serving node drains");
        Files.createFile(tmp.resolve("stopping"));
        signals.updateDrain(true);
        check(Files.exists(tmp.resolve("draining")) && !Files.exists(tmp.resolve("drained")), "the drain has not just begun");
    }

    static void testANodeShedsLoadIfItRejectsOnePercentOfItsNewRequests(Path tmp) throws IOException {
        var requests = new Requests(tmp);
        requests.observe();
        equal(Optional.empty(), requests.counts());
        // The third line is from a new process, and the fourth is incomplete.
        for (var line : List.of("1000 0 900\n", "1101 50 901\n", "5 1 0\n901\n", "9 9 9")) {
            Files.writeString(tmp.resolve(Requests.FILE), line);
            requests.observe();
            check(!requests.isShedding(), line);
        }
        equal(Optional.of(new Requests.Counts(5, 1, 0)), requests.counts());
        Files.writeString(tmp.resolve(Requests.FILE), "105 1 1\n");
        requests.observe();
        requests.observe();
        check(requests.isShedding(), "a pause of the rejections has ended the problem");
    }

    static void testTheHealthPortHasAPathOnlyWhileItsConditionHolds() throws IOException {
        var status = new Status();
        var server = new HealthPort(status).start(0);
        try {
            var port = new Http("127.0.0.1", server.getAddress().getPort(), Map.of());
            port.get("/health/live", 60);
            equal(404, fails(Http.StatusException.class, () -> port.get("/serving", 60)).status);
            var round = new Status.Round(new Scene(3).snapshot(), new Gates(true, true, false), "", 1, new Status.Findings());
            status.round = Optional.of(round);
            status.problems = Set.of(Problem.DATA_HUNG);
            status.requests = Optional.of(new Requests.Counts(9, 1, 4));
            status.metrics = Metrics.format(status, round, false, 2, true);
            for (var path : List.of("/serving", "/member", "/data-hung")) {
                port.get(path, 60);
            }
            for (var path : List.of("/ready", "/dns", "/reason.txt", "/../api-keys")) {
                equal(404, fails(Http.StatusException.class, () -> port.get(path, 60)).status);
            }
            var lines = port.get("/metrics.txt", 60).lines().toList();
            check(lines.containsAll(List.of("aether_infra_joined 1", "aether_infra_core_nodes_seen 3", "aether_infra_restarts_total 2",
                    "aether_infra_requests_total 9", "aether_infra_request_errors_total 1", "aether_infra_requests_shed_total 4",
                    "aether_infra_problem{cause=\"data-hung\"} 1")), lines);
        } finally {
            server.stop(0);
        }
    }
}
