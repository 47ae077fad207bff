package aetherinfra.supervisor;

import module java.base;

/** Checks the settings, and starts the supervisor's parts. The arguments are those of `start.sh`. */
public final class Main {
    private static final CountDownLatch STOP_REQUESTED = new CountDownLatch(1);

    private Main() {}

    /** Runs until the platform sends SIGTERM, and then exits with 143. It exits with 1 if the node cannot start. */
    public static void main(String[] arguments) {
        try {
            supervise(Settings.read(arguments));
        } catch (StartFailure failure) {
            Log.line("the node cannot start: " + failure.getMessage());
            Runtime.getRuntime().halt(1);
        } catch (IOException | InterruptedException | RuntimeException | Error error) {
            error.printStackTrace();
            Log.line("the node cannot start: its supervisor has failed: " + error);
            Runtime.getRuntime().halt(1);
        }
    }

    private static void supervise(Settings settings) throws IOException, InterruptedException {
        Stream.of("java.instrument", "jdk.httpserver").forEach(Main::requireModule);
        var keys = new Keys(settings);
        var aether = new Aether(settings.managementPort(), settings.applicationPort(), keys.adminKey());
        var launch = new Launch(settings, keys, Path.of("/tmp"), Path.of(System.getProperty("java.class.path")).normalize());
        launch.writeFiles();
        var volume = new Volume(Path.of("/data"));
        var notes = new Notes(volume, settings.healthPort() + " " + settings.text("CLUSTER_PEERS"));
        if (notes.recordEnd("the container ended without notice")) {
            Log.line("restarting the node: the container ended without notice");
        }
        var status = new Status();
        var addresses = new Addresses(settings.isWorker() ? settings.slots().getFirst() : settings.ownSlot());
        var role = settings.isWorker() ? new Worker(settings.slotName(), status) : new Peers(settings, keys, addresses);
        var watcher = new Watcher(launch, aether, role, volume, notes, status);
        var healthPort = new HealthPort(status).start(settings.healthPort());
        if (settings.isWorker()) {
            startWorker(launch, aether, addresses, status);
        } else {
            var store = new Store(volume, launch.tmp().resolve("download.jar"), launch.jars());
            var jars = new JarExchange(launch.jars(), store, new Seal(keys), () -> describeCluster(status, settings.healthPort()));
            var feed = new Feed(aether, jars, new Seal(keys), status);
            healthPort.createContext(JarExchange.PATH, jars::respond);
            healthPort.createContext(Feed.PATH, feed::respond);
            startPart("feed", feed::forget, status);
            startPart("keeper", new Keeper(aether, store, status)::keep, status);
            startPart("write probe", new WriteProbe(aether, notes, status)::probe, status);
        }
        startPart("reporter", new Reporter(settings, aether, addresses, volume, notes, status)::report, status);
        watchUntilStopped(watcher);
    }

    private static JarExchange.Cluster describeCluster(Status status, int healthPort) {
        var now = status.round.orElseThrow().snapshot();
        var others = now.others().stream().filter(each -> each.report().isPresent());
        return new JarExchange.Cluster(others.map(each -> new Http(each.address(), healthPort, Map.of())).toList(), now.own().voters().size());
    }

    private static void startWorker(Launch launch, Aether aether, Addresses addresses, Status status) throws IOException {
        var settings = launch.settings();
        if (settings.slots().stream().anyMatch(slot -> slot.name().equals(settings.slotName()))) {
            throw new StartFailure(settings.slotName() + " is a core node, but has the command of a worker");
        }
        var subscriber = new Subscriber(settings, new Seal(launch.keys()), addresses, status);
        var installer = new Installer(aether, subscriber::download, launch.renderSettings(), launch.jars(),
                Volume.deleteTree(launch.tmp().resolve("worker")));
        startPart("subscriber", subscriber::poll, status);
        startPart("follower", new Follower(aether, installer, status)::follow, status);
        Runtime.getRuntime().addShutdownHook(new Thread(subscriber::announceStop));
    }

    private static void requireModule(String name) {
        if (ModuleLayer.boot().findModule(name).isEmpty()) {
            throw new StartFailure("Java lacks the module " + name);
        }
    }

    /** Repeats the rounds of a part, each of which returns the seconds until the next. A failed round costs only itself. */
    private static void startPart(String name, DoubleSupplier round, Status status) {
        var log = new Log();
        Thread.ofPlatform().daemon().name(name).start(() -> {
            while (true) {
                try {
                    double seconds = round.getAsDouble();
                    status.failingParts.remove(name);
                    Clock.sleep(seconds);
                } catch (RuntimeException error) {
                    log.change("the supervisor's " + name + " has failed: " + error + " at " + error.getStackTrace()[0]);
                    status.failingParts.add(name);
                    Clock.sleep(Timeouts.REQUEST);
                }
            }
        });
    }

    private static void watchUntilStopped(Watcher watcher) throws InterruptedException {
        var stopped = new CompletableFuture<Void>();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            STOP_REQUESTED.countDown();
            stopped.join();
        }));
        double seconds = 0;
        while (!STOP_REQUESTED.await((long) (seconds * 1000), TimeUnit.MILLISECONDS)) {
            seconds = watcher.watch();
        }
        watcher.stop();
        stopped.complete(null);
    }
}
