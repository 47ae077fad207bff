package aetherinfra.migrations;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.List;
import java.util.function.Consumer;

/// The repairs of the migrations.
public final class MigrationsRepairs {
    private static final String PACKAGE = "org/pragmatica/aether/deployment/cluster/";
    private static final String LEADER = PACKAGE + "fsm/ClusterDeploymentState$Active";

    private record Named(String name, Consumer<Patcher> changes) implements Repair {
        @Override
        public void prepare(Patcher patcher) {
            changes.accept(patcher);
        }
    }

    private MigrationsRepairs() {}

    public static List<Repair> list() {
        return List.of(
            new Named("migrations", patcher -> {
                patcher.guard(LEADER, "handleSchemaPending", Runs.class);
                patcher.link(Scripts.class, Session.class, Histories.class, History.class, History.Row.class);
            }),
            new Named("migration-owners", patcher -> {
                patcher.replace(PACKAGE + "BlueprintServiceInstance", "currentMigrationOwner", Owners.class);
                patcher.after(LEADER, "blockingSchemaRecords", Owners.class);
            }));
    }
}
