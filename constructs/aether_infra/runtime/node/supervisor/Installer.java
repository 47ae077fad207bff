package aetherinfra.supervisor;

import module java.base;

/** Deploys a version on a worker's own Aether. It keeps the JARs, so that a new process needs no core node. */
final class Installer {
    /** Aether rejects a blueprint with fewer instances. A lone node runs one. */
    private static final int INSTANCES = 3;

    private final Aether aether;
    private final Store.Transfer download;
    private final String nodeSettings;
    private final JarFiles uploads;
    private final Path home;
    private final Map<String, Store> stores = new HashMap<>();

    Installer(Aether aether, Store.Transfer download, String nodeSettings, JarFiles uploads, Path home) {
        this.aether = aether;
        this.download = download;
        this.nodeSettings = nodeSettings;
        this.uploads = uploads;
        this.home = home;
    }

    /** Throws if the version cannot be deployed, or must not be. The JARs of the version that has served stay. */
    void install(Version version, Optional<Version> served) throws IOException {
        var directory = Files.createDirectories(home.resolve(Desired.nameOf(version.id())));
        var store = stores.computeIfAbsent(Desired.nameOf(version.id()),
                _ -> new Store(new Volume(directory), directory.resolve("download.jar"), uploads));
        var rows = Stream.concat(Stream.of(version), served.stream()).flatMap(each -> each.rows().stream()).distinct().toList();
        store.save(new Desired(0, rows), download);
        boolean hasBlueprint = false;
        for (var row : version.rows()) {
            boolean isBlueprint = row.artifact().equals(version.id()) && row.instances() == 0;
            boolean isUploaded = store.upload(row, (path, jar) -> {
                if (row.instances() > 0) {
                    prepareSlice(row, jar, directory);
                }
                upload(path, isBlueprint ? Jars.omitMigrations(jar) : jar);
            });
            hasBlueprint |= isBlueprint && isUploaded;
        }
        if (hasBlueprint) {
            aether.deployBlueprint(version.id());
        } else {
            aether.applyBlueprint(version.id(), version.slices().stream().collect(Collectors.toMap(slice -> slice, _ -> INSTANCES)));
        }
    }

    private void upload(String path, Path jar) throws IOException {
        try {
            aether.uploadJar(path, jar);
        } catch (IOException error) {
            throw Http.hasStatus(error, 409) ? new IOException(Version.CONFLICT) : error;
        }
    }

    private void prepareSlice(Desired.Row slice, Path jar, Path directory) throws IOException {
        var shared = Jars.listSharedState(jar, nodeSettings);
        if (!shared.isEmpty()) {
            throw new IOException(slice.artifact() + " keeps data in " + String.join(" and ", shared) + ", which a worker does not share");
        }
        // The record lacks the libraries of another tool's application. Aether takes a missing one for one of its own.
        for (var library : slice.sha1().equals(Desired.UNKNOWN) ? Jars.listLibraries(jar) : List.<String>of()) {
            var path = Desired.Row.adopted(library, library, 0).path();
            var file = directory.resolve(library + ".jar");
            if (!Files.exists(file)) {
                Files.move(fetchLibrary(path, directory.resolve("library.jar")), file);
            }
            if (Files.size(file) > 0) {
                aether.uploadJar(path, file);
            }
        }
    }

    /** The file is empty if the core nodes lack the library. */
    private Path fetchLibrary(String path, Path file) throws IOException {
        try {
            download.run(path, file);
        } catch (IOException error) {
            if (!Http.hasStatus(error, 404)) {
                throw error;
            }
        }
        return file;
    }

    /** Removes the files of all other applications. */
    void keepOnly(Set<String> names) throws IOException {
        stores.keySet().retainAll(names);
        for (var name : Objects.requireNonNullElse(home.toFile().list(), new String[0])) {
            if (!names.contains(name)) {
                Volume.deleteTree(home.resolve(name));
            }
        }
    }
}
