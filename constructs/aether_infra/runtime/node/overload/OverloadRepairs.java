package aetherinfra.overload;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of the protection against overload.
public final class OverloadRepairs {
    private OverloadRepairs() {}

    public static List<Repair> list() {
        return List.of(new Shedding(), new ConnectionLimits());
    }
}
