package aetherinfra.supervisor;

import module java.base;

/** The files, the variables and the command with which Aether starts. */
record Launch(Settings settings, Keys keys, Path tmp, Path agent) {
    /** The prefix under which `start.sh` passes a variable that the supervisor's own JVM must not see. */
    private static final String SAVED = "AETHER_INFRA_SAVED_";
    private static final Pattern REFERENCE = Pattern.compile("\\$\\{env:([^}]*)}");
    private static final Pattern REPOSITORY = Pattern.compile("\"remote:(?:([^:\"]+):)?https?://([^/:\"]+)");

    /**
     * Writes the files that Aether reads. The secrets are among them, because Aether's management API lists the variables
     * that begin with `AETHER_`.
     */
    void writeFiles() throws IOException {
        writePrivate(tmp.resolve("aether.toml"), renderSettings());
        writePrivate(tmp.resolve("api-keys"), keys.list());
        writePrivate(tmp.resolve("cluster-secret"), settings.isWorker() ? UUID.randomUUID().toString() : keys.secret());
        if (settings.hasRepairs()) {
            writePrivate(tmp.resolve(Requests.FILE), "0 0 0\n");
        }
        if (!settings.text("MAVEN_USERNAME").isEmpty()) {
            writePrivate(Files.createDirectories(tmp.resolve(".m2")).resolve("settings.xml"), renderMavenSettings());
        }
    }

    JarFiles jars() {
        return new JarFiles(tmp.resolve("jars"), settings.isWorker() ? 0 : settings.healthPort());
    }

    private static void writePrivate(Path file, String text) throws IOException {
        Files.deleteIfExists(file); // On Kubernetes, /tmp outlives the container.
        Files.createFile(file, PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")));
        Files.writeString(file, text);
    }

    /** A reference such as `${env:PASSWORD}` becomes that variable's value. */
    String renderSettings() {
        return REFERENCE.matcher(settings.text("NODE_SETTINGS"))
                .replaceAll(match -> Matcher.quoteReplacement(Json.escape(settings.text(match.group(1))))) + "\n";
    }

    /** Aether's Maven client looks up the password by the repository's id, which it can derive from the host name. */
    String renderMavenSettings() {
        var id = REPOSITORY.matcher(settings.text("NODE_SETTINGS")).results().findFirst()
                .map(match -> Objects.requireNonNullElse(match.group(1), match.group(2).replace('.', '-')))
                .orElse("");
        var server = "<id>%s</id><username>%s</username><password>%s</password>"
                .formatted(escapeXml(id), escapeXml(settings.text("MAVEN_USERNAME")), escapeXml(settings.text("MAVEN_PASSWORD")));
        return "<settings><servers><server>" + server + "</server></servers></settings>\n";
    }

    private static String escapeXml(String text) {
        return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;");
    }

    /**
     * The process for a decision to form or to join.
     *
     * @param data an empty directory for Aether's own storage
     */
    ProcessBuilder describe(Snapshot now, List<String> roster, Path data) {
        var builder = new ProcessBuilder(settings.command());
        var environment = builder.environment();
        environment.keySet().removeIf(name -> name.startsWith(SAVED) || Keys.VARIABLES.contains(name));
        // Aether would reject a larger cluster than CORE_MAX for as long as this one runs.
        environment.remove("CORE_MAX");
        if (settings.command().isEmpty()) {
            builder.command("java", "-jar", "/app/aether-node.jar", "--config=" + tmp.resolve("aether.toml"));
            environment.put("JDK_JAVA_OPTIONS", settings.text("JAVA_OPTS")); // Java splits this variable itself, quotes included.
        }
        if (!settings.text(SAVED + "_JAVA_OPTIONS").isEmpty()) {
            environment.put("_JAVA_OPTIONS", settings.text(SAVED + "_JAVA_OPTIONS"));
        }
        if (settings.isWorker()) {
            environment.putIfAbsent("SYNC_RETRY_INTERVAL_MS", "250"); // A lone node is active only after one such interval.
        }
        var peers = listPeers(now, roster);
        environment.putAll(Map.of(
                "NODE_ID", now.own().id(),
                "CLUSTER_PEERS", peers,
                "PEERS", peers, // The image's own start command reads this name.
                "AETHER_ROLE", "core",
                "AETHER_ADVERTISE_HOST", now.sightings().get(now.position()).address(),
                "AETHER_API_KEYS_FILE", tmp.resolve("api-keys").toString(),
                "AETHER_CLUSTER_SECRET_FILE", tmp.resolve("cluster-secret").toString(),
                "JAVA_TOOL_OPTIONS", listOptions(now.own().id(), roster, data)));
        return builder;
    }

    private String listOptions(String id, List<String> roster, Path data) {
        // No process is called "nobody", so a process without a roster can adopt a cluster, but can never form one.
        var genesis = roster.isEmpty() ? List.of(id, "nobody") : roster;
        return String.join(" ",
                "-javaagent:" + agent + (settings.hasRepairs() ? "=on" : "=off"),
                "--enable-native-access=ALL-UNNAMED",
                "-Dlog4j2.configurationFile=classpath:aether-infra-log4j2.xml",
                settings.isWorker() ? "-Daether-infra.worker=true" : "-Daether.cluster.genesis_voters=" + String.join(",", genesis),
                jars().formatOptions(),
                "-Daether.storage.defaultRoot=" + data,
                "-Daether.state.dir=" + data.resolve("state"),
                settings.text(SAVED + "JAVA_TOOL_OPTIONS")).strip();
    }

    /** The other processes, as `ID:ADDRESS:PORT`. A node that finds itself in this list loses its role and its zone. */
    static String listPeers(Snapshot now, List<String> roster) {
        var founders = now.others().stream().filter(each -> each.matches(report -> roster.contains(report.id())));
        return (roster.isEmpty() ? now.seatedOthers().stream() : founders)
                .map(each -> each.report().orElseThrow().id() + ":" + each.address() + ":" + each.slot().clusterPort())
                .collect(Collectors.joining(","));
    }
}
