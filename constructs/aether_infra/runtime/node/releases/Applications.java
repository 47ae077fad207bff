package aetherinfra.releases;

import aetherinfra.supervisor.Desired;
import java.io.IOException;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.fsm.NodeDeploymentContext;
import org.pragmatica.aether.slice.kvstore.AetherKey.ConfigKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.ConfigValue;

/// The record of the desired applications as this node sees it, and the slices that serve according to it.
public final class Applications {
    private record Reading(String text, Desired record, Set<String> names, Set<String> slices) {}

    /// The name of each slice's application. It is remembered, because a slice outlives its blueprint by a moment.
    private static final Map<Artifact, String> OWNERS = new ConcurrentHashMap<>();

    private static volatile NodeDeploymentContext node;
    private static volatile Reading latest = new Reading("", Desired.NONE, Set.of(), Set.of());

    private Applications() {}

    static void follow(NodeDeploymentContext context) {
        node = context;
    }

    /// The state of this node. It is set before the first slice loads, and stays null without the repair [Switching].
    public static NodeDeploymentContext node() {
        return node;
    }

    /// The same object is returned while the record stays the same.
    public static Desired record() {
        return read().record();
    }

    /// Tells which slices get new work at this moment. Only the recorded version of an application does, unless there is none.
    static Predicate<Artifact> serving() {
        var reading = read();
        return slice -> serves(slice, reading);
    }

    private static boolean serves(Artifact slice, Reading reading) {
        if (reading.slices().contains(slice.asString())) {
            return true;
        }
        var owner = OWNERS.computeIfAbsent(slice, _ -> Blueprints.read(node.kvStore()).findOwner(slice)
                .map(blueprint -> Desired.nameOf(blueprint.id().asString()))
                .orElse(null));
        return owner != null && !reading.names().contains(owner);
    }

    /// A missing or malformed record changes nothing, so that no old version returns. The supervisors report the latter.
    private static Reading read() {
        var known = latest;
        // The application port opens before the node is active.
        if (node != null && node.kvStore().get(ConfigKey.forKey(Desired.KEY)).or(null) instanceof ConfigValue stored
                && !stored.value().equals(known.text())) {
            try {
                var record = Desired.parse(stored.value());
                var names = record.current().keySet().stream().map(Desired::nameOf).collect(Collectors.toSet());
                var slices = record.current().values().stream().flatMap(Set::stream).collect(Collectors.toSet());
                known = new Reading(stored.value(), record, names, slices);
            } catch (IOException _) {
                known = new Reading(stored.value(), known.record(), known.names(), known.slices());
            }
            latest = known;
        }
        return known;
    }
}
