package aetherinfra.supervisor;

import static aetherinfra.supervisor.Tests.*;

import com.sun.net.httpserver.HttpServer;
import module java.base;

/** The exchange of JARs between core nodes on loopback. */
final class JarsTest {
    private static final String PATH = "g/a/1/a-1.jar";
    private static final byte[] JAR = "jar ".repeat(20_000).getBytes(StandardCharsets.UTF_8);
    private static final String SHA1 = JarFiles.hash("SHA-1", JAR);

    private record Node(Path home, JarFiles files, HttpServer server) {
        boolean has() {
            return files.find(SHA1).isPresent();
        }

        void save(byte[] content) throws IOException {
            var file = home.resolve("applications").resolve(PATH);
            Files.createDirectories(file.getParent());
            Files.write(file, content);
        }
    }

    /** Starts one node for each secret. */
    private static List<Node> start(Path directory, String... secrets) throws IOException {
        var nodes = new ArrayList<Node>();
        for (var secret : secrets) {
            var home = Files.createTempDirectory(directory, "");
            var server = new HealthPort(new Status()).start(0);
            var node = new Node(home, new JarFiles(home.resolve("jars"), server.getAddress().getPort()), server);
            var seal = new Seal(new Keys(new Settings(Map.of("AETHER_CLUSTER_SECRET", secret), false, true, List.of())));
            var store = new Store(new Volume(home), home.resolve("download"), node.files());
            var jars = new JarExchange(node.files(), store, seal, () -> describe(nodes, node));
            server.createContext(JarExchange.PATH, jars::respond);
            server.createContext(Feed.PATH, new Feed(null, jars, seal, new Status())::respond);
            nodes.add(node);
        }
        return nodes;
    }

    private static JarExchange.Cluster describe(List<Node> nodes, Node own) {
        var others = nodes.stream().filter(each -> each != own).map(each -> new Http("127.0.0.1", each.files().port(), Map.of()));
        return new JarExchange.Cluster(others.toList(), nodes.size());
    }

    static void testAnUploadSurvivesTheLossOfItsNode(Path directory) throws IOException {
        var nodes = start(directory, "s", "s", "s", "s", "s");
        nodes.getFirst().files().share(PATH, JAR);
        check(nodes.stream().filter(Node::has).count() >= 3, "a quorum");
        nodes.getFirst().server().stop(0);
        for (var node : nodes.subList(1, 5)) {
            check(Arrays.equals(JAR, Files.readAllBytes(node.files().obtain(SHA1, PATH).orElseThrow())), "the bytes");
        }
    }

    static void testAnUploadFailsWithoutAQuorumThatHasTheSecret(Path directory) throws IOException {
        var nodes = start(directory, "s", "other", "s");
        nodes.getLast().server().stop(0);
        fails(IOException.class, () -> { nodes.getFirst().files().share(PATH, JAR); return ""; });
        check(!nodes.get(1).has(), "a node with another secret has the JAR");
    }

    static void testAFailedNodeDoesNotMakeAJarLookMissing(Path directory) throws IOException {
        var nodes = start(directory, "s", "s", "s");
        equal(Optional.empty(), nodes.getFirst().files().obtain(SHA1, PATH));
        nodes.getLast().server().stop(0);
        fails(IOException.class, () -> nodes.getFirst().files().obtain(SHA1, PATH));
    }

    static void testANewNodeGetsOnlyTheRightBuildFromAVolume(Path directory) throws IOException {
        var nodes = start(directory, "s", "s", "s");
        nodes.get(0).save("another build".getBytes(StandardCharsets.UTF_8));
        nodes.get(1).save(Arrays.copyOf(JAR, 100));
        equal(Optional.empty(), nodes.getFirst().files().obtain(SHA1, PATH));
        nodes.get(2).save(JAR);
        check(Arrays.equals(JAR, Files.readAllBytes(nodes.getFirst().files().obtain(SHA1, PATH).orElseThrow())), "the bytes");
        equal(Set.of(SHA1, "retired"), Set.of(nodes.getFirst().files().directory().toFile().list()));
        equal(List.of(SHA1), List.of(nodes.getLast().files().retired().directory().toFile().list()));
    }

    static void testNoPathLeavesTheDirectoryOfTheApplications(Path directory) throws IOException {
        var node = start(directory, "s").getFirst();
        node.save(new byte[0]);
        Files.write(node.home().resolve("outside"), JAR);
        fails(IOException.class, () -> node.files().obtain(SHA1, "g/../../outside"));
        check(!node.has(), "copied");
    }

    static void testOnlyTheOldestJarsOfStoppedSlicesAreRemoved(Path directory) throws IOException {
        var files = new JarFiles(directory, 0);
        var names = List.of("uploaded", "restarted", "oldest", "older", "old");
        for (var name : names) {
            try (var file = new RandomAccessFile(directory.resolve(name).toFile(), "rw")) {
                file.setLength(15 << 20);
            }
        }
        for (var name : names.subList(1, names.size())) {
            files.retire(directory.resolve(name), List.of(directory.resolve("retired/restarted")));
            Files.setLastModifiedTime(files.find(name).orElseThrow(), FileTime.fromMillis(1000 * names.indexOf(name)));
        }
        equal(List.of("uploaded", "restarted", "older", "old"), names.stream().filter(name -> files.find(name).isPresent()).toList());
    }
}
