package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import module java.base;

final class StoreTest {
    /** The SHA-1 of the text `abc`, from FIPS 180. */
    private static final String ABC = "a9993e364706816aba3e25717850c26c9cd0d89d";
    private static final Store.Transfer HAS_ABC = (_, file) -> Files.writeString(file, "abc");

    private static Store open(Path directory) throws IOException {
        return new Store(new Volume(Files.createDirectories(directory.resolve("data"))), directory.resolve("download"), new JarFiles(directory, 0));
    }

    private static Desired version(int number) throws IOException {
        return Desired.parse("%1$d;current g:a:%1$d g:a:%1$d 3 0 %2$s g:a:%1$d".formatted(number, ABC));
    }

    private static List<String> listFiles(Path directory) throws IOException {
        var root = directory.resolve("data/applications");
        return Volume.listDeepestFirst(root).stream().filter(Files::isRegularFile).map(file -> root.relativize(file).toString()).sorted().toList();
    }

    static void testANewGenerationReplacesTheFilesOfTheOldOne(Path directory) throws IOException {
        var store = open(directory);
        equal(Desired.NONE, store.read());
        store.save(version(1), HAS_ABC);
        store.save(version(2), HAS_ABC);
        equal(version(2), open(directory).read());
        equal(List.of("desired", "g/a/2/a-2.jar"), listFiles(directory));
    }

    static void testAnUploadedJarNeedsNoDownloadAndADamagedOneIsReplaced(Path directory) throws IOException {
        var store = open(directory);
        var jar = directory.resolve("data/applications/g/a/1/a-1.jar");
        Files.writeString(directory.resolve(ABC), "abc");
        store.save(version(1), null);
        Files.setLastModifiedTime(Files.writeString(jar, "cba"), FileTime.fromMillis(0));
        store.save(version(1), null);
        equal("abc", Files.readString(jar));
    }

    static void testAMissingOrWrongJarKeepsThePreviousGenerationWhole(Path directory) throws IOException {
        var store = open(directory);
        store.save(version(1), HAS_ABC);
        var next = Desired.parse(version(2) + ";current g:b:1 g:b:1 3 0 " + "0".repeat(40) + " g:b:1");
        List<Store.Transfer> downloads = List.of(HAS_ABC, (path, _) -> { throw new Http.StatusException(path, 404); });
        for (var download : downloads) {
            fails(Store.MissingJarException.class, () -> { store.save(next, download); return ""; });
            equal(version(1), store.read());
            equal(List.of("desired", "g/a/1/a-1.jar"), listFiles(directory));
        }
    }

    static void testAJarOfAnotherToolMayBeInARemoteRepository(Path directory) throws IOException {
        var record = Desired.NONE.adopt("g:a:1", Map.of("g:b:1", 3), 5);
        open(directory).save(record, (path, _) -> { throw new Http.StatusException(path, 404); });
        equal(record, open(directory).read());
    }

    static void testOnlyTheRecordedBuildIsUploaded(Path directory) throws IOException {
        var store = open(directory);
        store.save(version(1), HAS_ABC);
        var uploaded = new ArrayList<String>();
        Store.Transfer upload = (path, file) -> uploaded.add(path + " " + Files.readString(file));
        store.upload(version(1).rows().getFirst(), upload);
        Files.writeString(directory.resolve("data/applications/g/a/1/a-1.jar"), "damaged");
        store.upload(version(1).rows().getFirst(), upload);
        equal(List.of("g/a/1/a-1.jar abc"), uploaded);
    }

    static void testFormat1OpensWhole(Path directory) throws IOException {
        Files.writeString(Files.createDirectories(directory.resolve("data/applications")).resolve("deployed"), "slice g:web:1\nblueprint g:app:1\n");
        equal("1;current g:app:1 g:app:1 0 0 - g:app:1;current g:app:1 g:web:1 3 0 - g:web:1", open(directory).read().toString());
    }

    static void testAHungVolumeFailsFastUntilItResponds(Path directory) throws IOException {
        var volume = new Volume(directory);
        var response = new CompletableFuture<String>();
        fails(IOException.class, () -> volume.access(0, _ -> response.join()));
        fails(IOException.class, () -> volume.access(60, _ -> "not attempted"));
        check(volume.isHung() && !volume.isWritable(), "hung");
        response.complete("");
        while (volume.isHung()) {
            Thread.yield();
        }
        equal("read", volume.access(60, _ -> "read"));
    }

    static void testEveryEndOfAProcessGetsOneReasonAlsoInTheNextContainer(Path directory) {
        for (int container = 1; container <= 5; container++) {
            var notes = new Notes(new Volume(directory), "peers");
            equal(container > 1, notes.recordEnd("reason " + container));
            check(!notes.recordEnd("again"), "two reasons");
            notes.recordStart();
        }
        var history = new Notes(new Volume(directory), "peers").formatRestarts();
        check(history.matches("2 [0-9]+ reason 3;3 [0-9]+ reason 4;4 [0-9]+ reason 5"), history);
    }

    static void testADepartureCountsOnlyWithTheSamePeers(Path directory) {
        var departure = new Snapshot.Departure("old", 2);
        new Notes(new Volume(directory), "peers").recordDeparture(departure);
        equal(Optional.of(departure), new Notes(new Volume(directory), "peers").departure());
        equal(Optional.empty(), new Notes(new Volume(directory), "other peers").departure());
    }
}
