package aetherinfra.events;

import aetherinfra.releases.Applications;
import aetherinfra.releases.Blueprints;
import aetherinfra.supervisor.Desired;
import java.io.IOException;
import java.net.URL;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.fsm.NodeDeploymentContext;
import org.pragmatica.aether.invoke.InvocationHandler;
import org.pragmatica.aether.slice.SliceClassLoader;
import org.pragmatica.aether.slice.SliceStore$sliceStore;
import org.pragmatica.aether.slice.blueprint.TopicAddressResolver;
import org.pragmatica.aether.slice.repository.CompositeRepository;
import org.pragmatica.config.ConfigSource;
import org.pragmatica.config.ConfigurationProvider;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.utils.Causes;

/// The subscriptions that must get one publisher's events, whether or not their slices are running.
///
/// They come from the publisher's own version of its application, and from the recorded version of every other application.
/// Aether alone cannot tell a deleted application from one that has yet to start.
final class Audience {
    private final NodeDeploymentContext node;
    private final SliceStore$sliceStore store;
    private final ConfigurationProvider settings;
    private final String publisher;
    private final String topic;

    /// The latest result, which holds while the record stays the same.
    private volatile Lookup latest;

    private record Lookup(Desired record, Promise<List<Subscription>> subscriptions) {}

    Audience(NodeDeploymentContext node, String publisher, String topic) {
        this.node = node;
        this.store = (SliceStore$sliceStore) node.sliceStore();
        this.settings = store.nodeComposite().unwrap();
        this.publisher = publisher;
        this.topic = topic;
    }

    String topic() {
        return topic;
    }

    /// The next call repeats a lookup that has failed.
    Promise<List<Subscription>> listSubscriptions() {
        var record = Applications.record();
        var known = latest;
        if (known == null || known.record() != record || hasFailed(known.subscriptions())) {
            known = new Lookup(record, findOwnVersion(record).map(own -> collect(own, record))
                    .orElseGet(() -> Promise.failure(Causes.cause("The application of " + publisher + " has been deleted"))));
            latest = known;
        }
        return known.subscriptions();
    }

    private static boolean hasFailed(Promise<?> lookup) {
        return lookup.isResolved() && !lookup.await().isSuccess();
    }

    /// The id and the slices of the publisher's version. A new version is not recorded yet, and an old one outlives its blueprint.
    private Optional<Map.Entry<String, Set<String>>> findOwnVersion(Desired record) {
        return findAmong(record.current()).or(this::findBlueprint).or(() -> findAmong(record.previous()));
    }

    private Optional<Map.Entry<String, Set<String>>> findAmong(Map<String, Set<String>> versions) {
        return versions.entrySet().stream().filter(version -> version.getValue().contains(publisher)).findFirst();
    }

    private Optional<Map.Entry<String, Set<String>>> findBlueprint() {
        return Blueprints.read(node.kvStore()).findOwner(Artifact.artifact(publisher).unwrap()).map(blueprint -> {
            var slices = blueprint.loadOrder().stream().map(slice -> slice.artifact().asString());
            return Map.entry(blueprint.id().asString(), slices.collect(Collectors.toSet()));
        });
    }

    private Promise<List<Subscription>> collect(Map.Entry<String, Set<String>> own, Desired record) {
        var applications = new HashMap<>(record.current());
        applications.keySet().removeIf(id -> Desired.nameOf(id).equals(Desired.nameOf(own.getKey())));
        applications.put(own.getKey(), own.getValue());
        var address = resolve(own.getKey(), topic);
        var isShared = isNamedInSettings(settings);
        Promise<List<Subscription>> result = Promise.success(new ArrayList<>());
        for (var application : applications.entrySet()) {
            for (var slice : application.getValue()) {
                result = result.flatMap(found -> read(slice).map(subscriptions -> {
                    subscriptions.stream()
                            .filter(each -> isShared && each.topic().equals(topic) || resolve(application.getKey(), each.topic()).equals(address))
                            .filter(each -> found.stream().noneMatch(each::hasMethodOf))
                            .forEach(found::add);
                    return found;
                }));
            }
        }
        return result;
    }

    /// A topic in `aether.toml` is the same for all applications. Any other name belongs to one, unless it has a namespace.
    private boolean isNamedInSettings(ConfigSource source) {
        return source.keys().stream().anyMatch(key -> key.endsWith(".topic_name") && topic.equals(source.getString(key).or(null)));
    }

    private static String resolve(String application, String name) {
        var address = TopicAddressResolver.resolve(Artifact.artifact(application).unwrap(), name);
        return address.isSuccess() ? address.unwrap().asString() : Desired.nameOf(application) + " " + name;
    }

    private Promise<List<Subscription>> read(String coordinates) {
        var slice = Artifact.artifact(coordinates).unwrap();
        return locate(slice).flatMap(jar -> {
                    try {
                        return Promise.success(Subscription.readAll(slice, jar, settings));
                    } catch (IOException error) {
                        return Promise.failure(Causes.fromThrowable(error));
                    }
                })
                .timeout(InvocationHandler.DEFAULT_INVOCATION_TIMEOUT)
                .mapError(cause -> Causes.cause("Cannot tell whether " + coordinates + " is a subscriber: " + cause.message()));
    }

    /// The JAR of a loaded slice needs no download.
    private Promise<URL> locate(Artifact slice) {
        for (var loaded : store.loaded()) {
            if (slice.equals(loaded.artifact()) && loaded.slice().getClass().getClassLoader() instanceof SliceClassLoader loader) {
                return loader.sliceJarUrl().async();
            }
        }
        return CompositeRepository.compositeRepository(store.repositories()).locate(slice).map(location -> location.url());
    }
}
