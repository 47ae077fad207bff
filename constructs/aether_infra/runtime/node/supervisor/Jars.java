package aetherinfra.supervisor;

import module java.base;

/** What a worker must know about the JARs of Aether's SDK (`ManifestGenerator` at v1.0.0-rc4). */
final class Jars {
    /** The types and the kinds of the resources whose data lives in the cluster. `runtime/features.py` has the same rule. */
    private static final Pattern SHARED = Pattern.compile("ContentStore|DurableEntity|Stream(Access|Publisher)|stream(\\..*)?");
    private static final Pattern TABLE = Pattern.compile("\\s*\\[([^]]+)].*");
    private static final Pattern DURABLE = Pattern.compile("(?i)\\s*(?:([^#=]+?)\\s*(?:\\.|=\\s*\\{.*))?durability\\s*=\\s*[\"']durable[\"'].*");
    /** Aether loads the lower bound of a range of versions. */
    private static final Pattern LIBRARY = Pattern.compile("(\\w[\\w.-]*:\\w[\\w.-]*:)[\\[(^~=<>]*(\\w[\\w.-]*)");

    private Jars() {}

    /** The tables of a slice's streams, entities, content stores and durable topics, such as `[orders]`. */
    static Set<String> listSharedState(Path jar, String nodeSettings) throws IOException {
        var durable = listDurableTables(nodeSettings);
        read(jar, "META-INF/resources\\.toml").forEach(text -> durable.addAll(listDurableTables(text)));
        var tables = new TreeSet<String>();
        for (var text : read(jar, "META-INF/slice/[^/]+\\.manifest")) {
            var descriptor = new Properties();
            descriptor.load(new StringReader(text));
            for (var key : descriptor.stringPropertyNames().stream().filter(each -> each.matches(".+\\.[0-9]+\\.config")).toList()) {
                var entry = key.substring(0, key.lastIndexOf('.'));
                var kinds = Stream.of(entry, descriptor.getProperty(entry + ".type", ""), descriptor.getProperty(entry + ".category", ""));
                if (kinds.anyMatch(SHARED.asMatchPredicate()) || durable.contains(descriptor.getProperty(key))) {
                    tables.add("[" + descriptor.getProperty(key) + "]");
                }
            }
        }
        return tables;
    }

    private static Set<String> listDurableTables(String toml) {
        var tables = new HashSet<String>();
        var table = "";
        for (var line : toml.lines().toList()) {
            var header = TABLE.matcher(line);
            var key = DURABLE.matcher(line);
            if (header.matches()) {
                table = header.group(1);
            } else if (key.matches()) {
                var name = key.group(1) == null ? table : table + "." + key.group(1);
                tables.add(name.replaceAll("^\\.|[\\s\"']", ""));
            }
        }
        return tables;
    }

    /** The coordinates of a slice's shared libraries. */
    static List<String> listLibraries(Path jar) throws IOException {
        return read(jar, "META-INF/dependencies/[^/]+").stream()
                .flatMap(text -> Stream.of(text.split("(?m)^(?=\\[)")))
                .filter(section -> section.startsWith("[shared]") || section.startsWith("[infra]"))
                .flatMap(String::lines).map(LIBRARY::matcher).filter(Matcher::lookingAt)
                .map(match -> match.group(1) + match.group(2)).distinct().toList();
    }

    private static List<String> read(Path jar, String names) throws IOException {
        var texts = new ArrayList<String>();
        try (var zip = new ZipFile(jar.toFile())) {
            for (var entry : zip.stream().filter(each -> each.getName().matches(names)).toList()) {
                texts.add(new String(zip.getInputStream(entry).readAllBytes(), StandardCharsets.UTF_8));
            }
        }
        return texts;
    }

    /** Copies a blueprint without its scripts. The bytes are always the same, because Aether stores no others under a name. */
    static Path omitMigrations(Path blueprint) throws IOException {
        var copy = blueprint.resolveSibling("blueprint.jar");
        try (var zip = new ZipFile(blueprint.toFile()); var output = new ZipOutputStream(Files.newOutputStream(copy))) {
            for (var entry : zip.stream().filter(each -> !each.getName().startsWith("schema/")).toList()) {
                var kept = new ZipEntry(entry.getName());
                kept.setTime(0);
                output.putNextEntry(kept);
                zip.getInputStream(entry).transferTo(output);
            }
        }
        return copy;
    }
}
