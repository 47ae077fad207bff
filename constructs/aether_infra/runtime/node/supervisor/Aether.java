package aetherinfra.supervisor;

import module java.base;

/**
 * The management API of this slot's Aether. No other class knows a route or a field of it.
 *
 * <p>The node forwards most requests to the leader, so they fail during an election. `view`, `progress` and `metrics` do not.
 */
final class Aether {
    private static final String API = "/api/v1";
    /** A description needs a source of nodes. Only Aether's simulator can create those of the type `forge`. */
    private static final String DESCRIPTION = """
            config_version = "1.0.0"
            [cluster]
            name = %s
            version = "1.0.0"
            [cluster.core]
            min = 3
            max = 7
            [source.slots]
            type = "forge"
            [source.slots.core]
            count = %d
            """;

    /**
     * A node's own view of its cluster.
     *
     * @param voters the electorate, including the dead voters that still have a seat
     * @param present the nodes that the failure detector holds alive
     * @param hasQuorum whether the node is active, and reaches a quorum of the voters
     * @param leader empty during an election
     * @param isStable whether no change of the electorate is in progress
     */
    record View(List<String> voters, Set<String> present, boolean hasQuorum, String leader, boolean isStable) {
        static final View NONE = new View(List.of(), Set.of(), false, "", false);
    }

    /** The desired number of a slice's instances, and the state of the instance on each node that has one. */
    record Slice(int target, Map<String, String> states) {
        boolean isActiveOn(String id) {
            return "ACTIVE".equals(states.get(id));
        }
    }

    /** The number of seats that the leader tries to fill, its minimum, and the version against which a change is checked. */
    record Seats(String cluster, int count, int minimum, int version) {}

    /** How many positions of the log this node has decided, and for how long its oldest write has been waiting. */
    record Progress(int decisions, int waitingSeconds) {}

    private final Http http;
    private final Http applications;

    Aether(int managementPort, int applicationPort, String adminKey) {
        http = new Http("127.0.0.1", managementPort, Map.of("X-API-Key", adminKey));
        applications = new Http("127.0.0.1", applicationPort, Map.of());
    }

    /** Slices run on the event loops of the application port, so a slice that blocks can block the port. */
    boolean applicationsRespond() {
        return applications.responds("/health");
    }

    View view(String id) throws IOException {
        var status = get(API + "/nodes/status/" + id);
        var electorate = status.get("voterReconfiguration");
        var present = status.get("cluster").get("nodes").items()
                .filter(node -> !node.get("derivedStatus").text().equals("UNKNOWN"))
                .map(node -> node.get("id").text())
                .collect(Collectors.toSet());
        var leader = status.get("leader").text();
        return new View(electorate.get("installedVoters").texts(), present, isReady(), leader.equals("none") ? "" : leader,
                electorate.get("stage").text().equals("STABLE"));
    }

    /** The status of this route stays 200 without a quorum, so its components decide. */
    private boolean isReady() throws IOException {
        try {
            return get("/health/ready").get("components").items().allMatch(each -> each.get("status").text().equals("UP"));
        } catch (Http.StatusException _) {
            return false;
        }
    }

    String metrics() throws IOException {
        return http.get(API + "/metrics/prometheus", Timeouts.REQUEST);
    }

    Progress progress() throws IOException {
        var consensus = get(API + "/metrics/comprehensive").get("consensus");
        return new Progress(consensus.get("decisionsCount").number(), consensus.get("oldestPendingBatchAgeMs").number() / 1000);
    }

    Map<String, String> overrides() throws IOException {
        var overrides = get(API + "/config/overrides");
        return overrides.names().collect(Collectors.toMap(name -> name, name -> overrides.get(name).text()));
    }

    void setOverride(String key, String value) throws IOException {
        post("/config", Map.of("key", key, "value", value));
    }

    void deleteOverride(String key) throws IOException {
        http.send("DELETE", API + "/config/" + key, "", Timeouts.WRITE);
    }

    /** The slices that have an instance, by their coordinates. */
    Map<String, Slice> slices() throws IOException {
        var slices = new TreeMap<String, Slice>();
        for (var slice : get(API + "/slices").get("slices").items().toList()) {
            var states = new TreeMap<String, String>();
            slice.get("instances").items().forEach(each -> states.put(each.get("nodeId").text(), each.get("state").text()));
            slices.put(slice.get("artifact").text(), new Slice(slice.get("targetInstances").number(), states));
        }
        return slices;
    }

    /** The number of instances of each slice, for each blueprint. */
    Map<String, Map<String, Integer>> blueprints() throws IOException {
        var blueprints = new TreeMap<String, Map<String, Integer>>();
        for (var id : get(API + "/blueprints").get("blueprints").items().map(each -> each.get("id").text()).toList()) {
            var slices = new TreeMap<String, Integer>();
            get(API + "/blueprints/" + id).get("slices").items()
                    .forEach(slice -> slices.put(slice.get("artifact").text(), slice.get("instances").number()));
            blueprints.put(id, slices);
        }
        return blueprints;
    }

    /** Deploys a blueprint's JAR, which must be in the repository. */
    void deployBlueprint(String id) throws IOException {
        http.send("POST", API + "/blueprints/deploy", Json.format(Map.of("artifact", id)), Timeouts.TRANSFER);
    }

    /** Deploys a blueprint that has no JAR, and therefore neither migrations nor resources. */
    void applyBlueprint(String id, Map<String, Integer> slices) throws IOException {
        var toml = new StringBuilder("id = " + Json.format(id) + "\n");
        slices.forEach((slice, count) ->
                toml.append("[[slices]]\nartifact = %s\ninstances = %d\n".formatted(Json.format(slice), count)));
        http.send("POST", API + "/blueprints", toml.toString(), Timeouts.TRANSFER);
    }

    void deleteBlueprint(String id) throws IOException {
        http.send("DELETE", API + "/blueprints/" + id, "", Timeouts.WRITE);
    }

    /** The blueprint whose migrations have failed, for each such datasource. */
    Map<String, String> failedMigrations() throws IOException {
        return get(API + "/schema/status").get("datasources").items()
                .filter(each -> each.get("status").text().equals("FAILED"))
                .collect(Collectors.toMap(each -> each.get("datasource").text(), each -> each.get("owningBlueprint").text()));
    }

    void retryMigrations(String datasource) throws IOException {
        post("/schema/retry/" + datasource, Map.of());
    }

    void scaleSlice(String slice, int instances) throws IOException {
        post("/scale", Map.of("artifact", slice, "instances", instances));
    }

    void uploadJar(String path, Path file) throws IOException {
        http.upload("/repository/" + path, file);
    }

    void downloadJar(String path, Path file) throws IOException {
        http.download("/repository/" + path, file);
    }

    /** Returns nothing if the repository lacks the JAR. */
    Optional<InputStream> openJar(String path) throws IOException {
        try {
            return Optional.of(http.read("/repository/" + path));
        } catch (Http.StatusException error) {
            if (error.status != 404) {
                throw error;
            }
            return Optional.empty();
        }
    }

    /** Why Aether has given up a blueprint; empty if it has not. Only a final outcome has a time. */
    String findFailure(String id) throws IOException {
        var outcome = get(API + "/blueprints/status/" + id);
        return outcome.get("timestampMs").number() == 0 ? "" : outcome.get("cause").text();
    }

    Seats seats() throws IOException {
        var config = get(API + "/cluster/config");
        return new Seats(config.get("clusterName").text(), config.get("coreCount").number(), config.get("coreMin").number(),
                config.get("configVersion").number());
    }

    /** The size at which a cluster has formed is its minimum, until a description of the cluster replaces that. */
    void resize(Seats seats, int count) throws IOException {
        if (count >= seats.minimum()) {
            post("/cluster/scale", Map.of("role", "core", "count", count, "expectedVersion", seats.version()));
        } else {
            var description = DESCRIPTION.formatted(Json.format(seats.cluster()), count);
            post("/cluster/config", Map.of("tomlContent", description, "expectedVersion", seats.version()));
        }
    }

    private Json get(String path) throws IOException {
        return Json.parse(http.get(path, Timeouts.REQUEST));
    }

    private void post(String path, Map<String, Object> document) throws IOException {
        http.send("POST", API + path, Json.format(document), Timeouts.WRITE);
    }
}
