package aetherinfra.web;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs of the application port.
public final class WebRepairs {
    private WebRepairs() {}

    public static List<Repair> list() {
        return List.of();
    }
}
