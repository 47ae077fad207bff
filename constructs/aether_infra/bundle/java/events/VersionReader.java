package repairs.events;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.pragmatica.aether.slice.kvstore.AetherKey.AppBlueprintKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.ConfigKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.AppBlueprintValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.ConfigValue;
import org.pragmatica.cluster.state.kvstore.KVStore;
import repairs.events.Version.Source;

/** Lists the application versions on this node. Aether alone cannot tell a deleted application from a stopped one. */
final class VersionReader {
    /** A worker's store has no record, so the versions come from the files in this directory: see supervisor/standalone/. */
    private static final Path WORKER = Path.of(System.getProperty("aether-infra.worker", "/tmp/worker"));

    /** Used for requests in progress while the store is empty: after a loss of the quorum, or while a peer's state is copied. */
    private static volatile String lastRecord = "";

    private final Map<String, Version> versions = new LinkedHashMap<>();

    /** Returns all versions. Those of one application are in the order of {@link Source}. */
    static Collection<Version> read(KVStore store) {
        var reader = new VersionReader();
        String record = readKey(store, protocol.Protocol.KEY_DESIRED);
        if (!record.isEmpty()) {
            lastRecord = record;
        }
        String applied = readKey(store, protocol.Protocol.KEY_APPLIED);
        if (record.isEmpty() && Files.exists(WORKER.resolve("record"))) {
            reader.addFromWorker();
        } else {
            reader.addFromKeys(lastRecord, applied);
        }
        store.forEach(AppBlueprintKey.class, AppBlueprintValue.class, reader::addBlueprint);
        reader.completeUnannounced(applied);
        return reader.versions.values();
    }

    private static String readKey(KVStore store, String name) {
        return store.get(ConfigKey.forKey(name)).or(null) instanceof ConfigValue stored ? stored.value() : "";
    }

    /** applications/desired.py describes the record, and cluster/protocol.py the key `applied`. */
    private void addFromKeys(String record, String applied) {
        for (String row : record.split(";")) {
            String[] fields = row.split(" ");
            if (fields[0].equals("current") && !fields[3].equals("0")) {
                add(fields[1], Source.RECORD).slices.add(fields[2]);
            }
        }
        String[] words = applied.split(" ");
        for (int i = 2; i < words.length; i++) {
            add(words[1], Source.ANNOUNCEMENT).slices.add(words[i]);
        }
    }

    /**
     * The CLI of 0.14.0 names the version that it starts, but not its slices, and a blueprint omits those of later stages.
     * Until that version is recorded, it therefore needs the subscribers of the version that it replaces.
     */
    private void completeUnannounced(String applied) {
        String[] words = applied.split(" ");
        Version starting = words.length == 2 ? versions.get(words[1]) : null;
        if (starting == null || starting.source != Source.BLUEPRINT) {
            return;
        }
        for (Version each : versions.values()) {
            if (each.source == Source.RECORD && Version.nameOf(each.id).equals(Version.nameOf(starting.id))) {
                starting.slices.addAll(each.slices);
            }
        }
    }

    /** A serving worker follows the record with a delay, so a change counts only once the worker has applied it. */
    private void addFromWorker() {
        boolean hasStarted = Files.exists(WORKER.resolve("generation"));
        try (var applications = Files.newDirectoryStream(WORKER, each -> each.getFileName().toString().contains(":"))) {
            for (Path directory : applications) {
                List<String> wanted = readLines(directory.resolve("wanted"));
                List<String> served = wanted.isEmpty() ? wanted : readLines(directory.resolve("served"));
                boolean isDown = served.isEmpty() && (!hasStarted || Files.exists(directory.resolve("excused")));
                addLines(isDown ? wanted : served, Source.RECORD);
                addLines(readLines(directory.resolve("running")), Source.ANNOUNCEMENT);
                addLines(readLines(directory.resolve("beside")), Source.ANNOUNCEMENT);
            }
        } catch (IOException error) {
            throw new UncheckedIOException(error);
        }
    }

    private static List<String> readLines(Path file) throws IOException {
        try {
            return Files.readAllLines(file);
        } catch (NoSuchFileException _) {
            return List.of();
        }
    }

    /** Each line is `ID ARTIFACT STAGE SHA1`. Libraries, whose stage is "-", are skipped. */
    private void addLines(List<String> lines, Source source) {
        for (String line : lines) {
            String[] fields = line.split(" ");
            if (fields.length > 2 && !fields[2].equals("-")) {
                add(fields[0], source).slices.add(fields[1]);
            }
        }
    }

    private void addBlueprint(AppBlueprintKey key, AppBlueprintValue value) {
        Version version = add(key.blueprintId().asString(), Source.BLUEPRINT);
        version.hasBlueprint = true;
        value.blueprint().loadOrder().forEach(slice -> version.slices.add(slice.artifact().asString()));
    }

    private Version add(String id, Source source) {
        return versions.computeIfAbsent(id, _ -> new Version(id, source));
    }
}
