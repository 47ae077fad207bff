package repairs.events;

import java.io.IOException;
import java.net.URL;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState;
import org.pragmatica.aether.deployment.node.NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState.SubscriptionManifestEntry;
import org.pragmatica.aether.invoke.InvocationHandler;
import org.pragmatica.aether.slice.DefaultSliceBridge;
import org.pragmatica.aether.slice.SliceBridge;
import org.pragmatica.aether.slice.SliceStore$sliceStore;
import org.pragmatica.cluster.state.kvstore.KVStore;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.Result;
import org.pragmatica.lang.utils.Causes;
import repairs.StoppedSlices;

/**
 * What this node knows about each slice: whether it runs here, and to which topics it subscribes.
 *
 * <p>Aether's own list of subscriptions omits a slice until it has started, and drops it as soon as any node unloads it.
 */
public final class Slices {
    private static final Map<String, Promise<Build>> BUILDS = new ConcurrentHashMap<>();

    private static volatile NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState node;

    /** Records a slice's subscriptions. Aether calls this hook when the slice has started, before it can publish. */
    public static synchronized void register(
        InvocationHandler handler, Artifact slice, SliceBridge bridge, NodeDeploymentManager$NodeDeploymentState$ActiveNodeDeploymentState state
    ) {
        node = state;
        var build = new Build(slice, state.readSubscriptionsFromManifest(((DefaultSliceBridge) bridge).slice()));
        Set<String> siblings = Audience.addPublisher(slice.asString(), store());
        // Forget the siblings that are not running, because they may start from a new JAR with the same coordinates.
        BUILDS.entrySet().removeIf(each -> siblings.contains(each.getKey())
            && !(hasSucceeded(each.getValue()) && isRunning(each.getValue().await().unwrap())));
        BUILDS.put(slice.asString(), Promise.success(build));
        handler.registerSlice(slice, bridge);
    }

    static KVStore store() {
        return node.kvStore();
    }

    /** Returns a slice's build, from its JAR if the slice has not started on this node. The next call retries a failed read. */
    static Promise<Build> find(String slice) {
        return BUILDS.compute(slice, (_, known) -> known != null && (!known.isResolved() || hasSucceeded(known)) ? known : read(slice));
    }

    static boolean hasSucceeded(Promise<Build> lookup) {
        return lookup.isResolved() && !lookup.await().isFailure();
    }

    static List<Build> listRunning() {
        return BUILDS.values().stream().filter(Slices::hasSucceeded).map(each -> each.await().unwrap()).filter(Slices::isRunning).toList();
    }

    static boolean isRunning(Build build) {
        Option<SliceBridge> bridge = node.invocationHandler().localSlice(build.artifact());
        return !bridge.isEmpty() && !StoppedSlices.contains(bridge.unwrap());
    }

    /** Whether a build runs on this node, or has only just stopped: see {@link StoppedSlices}. */
    static boolean isCallable(Build build) {
        return !node.invocationHandler().localSlice(build.artifact()).isEmpty();
    }

    private static Promise<Build> read(String slice) {
        return Artifact.artifact(slice).async()
            .flatMap(((SliceStore$sliceStore) node.sliceStore())::locateInRepositories)
            .flatMap(location -> readJar(location.artifact(), location.url()).async())
            .timeout(InvocationHandler.DEFAULT_INVOCATION_TIMEOUT)
            .mapError(cause -> Causes.cause("Cannot tell whether " + slice + " is a subscriber: " + cause.message()));
    }

    private static Result<Build> readJar(Artifact slice, URL url) {
        // Aether derives the path in the same way (SliceManifest.java).
        try (var jar = new JarFile(url.getPath().replaceAll("^file:|!.*", ""))) {
            var subscriptions = new ArrayList<SubscriptionManifestEntry>();
            for (JarEntry entry : Collections.list(jar.entries())) {
                if (entry.getName().startsWith("META-INF/slice/") && entry.getName().endsWith(".manifest")) {
                    var manifest = new Properties();
                    manifest.load(jar.getInputStream(entry));
                    int count = Integer.parseInt(manifest.getProperty("topic.subscriptions.count", "0"));
                    for (int i = 0; i < count; i++) {
                        node.readSubscriptionEntry(manifest, i).stream().forEach(subscriptions::add);
                    }
                }
            }
            return Result.success(new Build(slice, subscriptions));
        } catch (IOException | IllegalArgumentException error) {
            return Result.failure(Causes.fromThrowable(error));
        }
    }
}
