package aetherinfra.database;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of the connections to databases.
public final class DatabaseRepairs {
    private DatabaseRepairs() {}

    public static List<Repair> list() {
        return List.of();
    }
}
