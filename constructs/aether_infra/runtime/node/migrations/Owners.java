package aetherinfra.migrations;

import aetherinfra.repairs.Linker;
import module java.base;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.cluster.BlueprintServiceInstance;
import org.pragmatica.aether.deployment.cluster.fsm.ClusterDeploymentState.Active;
import org.pragmatica.aether.slice.SliceState;
import org.pragmatica.aether.slice.blueprint.BlueprintId;
import org.pragmatica.aether.slice.kvstore.AetherKey.AppBlueprintKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.SchemaVersionKey;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceNodeKey;
import org.pragmatica.aether.slice.kvstore.AetherValue.AppBlueprintValue;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaStatus;
import org.pragmatica.aether.slice.kvstore.AetherValue.SchemaVersionValue;
import org.pragmatica.cluster.state.kvstore.KVStore;
import org.pragmatica.lang.Option;

/// Lets a datasource's last request count only while it is unfinished, and its blueprint is deployed.
///
/// Aether never removes that record. It then rejects the scripts of every other application, even after the owner is deleted.
/// After a failure, it also starts no instance of any other version of the owner, not even of the one that serves.
public final class Owners {
    private static final VarHandle STORE = Linker.privateField(
        Linker.privateClass("org.pragmatica.aether.deployment.cluster.BlueprintServiceInstance"), "store", KVStore.class);

    private Owners() {}

    /// A datasource has only one record, so another application must still wait for an unfinished request.
    public static Option<BlueprintId> currentMigrationOwner(BlueprintServiceInstance service, String datasource) {
        var store = (KVStore) STORE.get((Object) service);
        var request = store.getTyped(new SchemaVersionKey(datasource), SchemaVersionValue.class).or(null);
        boolean isUnfinished = request != null && request.status() != SchemaStatus.COMPLETED && !listSlices(store, request).isEmpty();
        return isUnfinished ? Option.some(request.owningBlueprint()) : Option.none();
    }

    /// A request holds only the slices of its own blueprint. One that serves on another node may also start on this one.
    public static List<SchemaVersionValue> blockingSchemaRecords(List<SchemaVersionValue> requests, Active leader, SliceNodeKey instance) {
        boolean serves = leader.sliceStates().entrySet().stream()
            .anyMatch(each -> each.getKey().artifact().equals(instance.artifact()) && each.getValue() == SliceState.ACTIVE);
        return requests.stream().filter(each -> !serves && listSlices(leader.ctx().kvStore(), each).contains(instance.artifact())).toList();
    }

    /// Returns no slice if the request's blueprint has been deleted.
    private static List<Artifact> listSlices(KVStore store, SchemaVersionValue request) {
        var stored = store.getTyped(new AppBlueprintKey(request.owningBlueprint()), AppBlueprintValue.class).or(null);
        return stored == null ? List.of() : stored.blueprint().loadOrder().stream().map(each -> each.artifact()).toList();
    }
}
