package aetherinfra.releases;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.slice.blueprint.ExpandedBlueprint;
import org.pragmatica.aether.slice.kvstore.AetherKey.AppBlueprintKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.AppBlueprintValue;
import org.pragmatica.cluster.state.kvstore.KVStore;

/// The blueprints in the cluster's state at one moment.
public record Blueprints(List<AppBlueprintValue> stored) {
    public static Blueprints read(KVStore store) {
        var stored = new ArrayList<AppBlueprintValue>();
        store.forEach(AppBlueprintKey.class, AppBlueprintValue.class, (_, value) -> stored.add(value));
        return new Blueprints(stored);
    }

    /// A blueprint that has a slice. Both versions of an application have a slice that a release does not change.
    public Optional<ExpandedBlueprint> findOwner(Artifact slice) {
        return stored.stream().map(value -> value.blueprint())
                .filter(blueprint -> blueprint.loadOrder().stream().anyMatch(each -> slice.equals(each.artifact())))
                .findFirst();
    }
}
