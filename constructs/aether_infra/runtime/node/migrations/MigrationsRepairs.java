package aetherinfra.migrations;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of the migrations.
public final class MigrationsRepairs {
    private MigrationsRepairs() {}

    public static List<Repair> list() {
        return List.of();
    }
}
