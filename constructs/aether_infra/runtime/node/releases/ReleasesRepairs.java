package aetherinfra.releases;

import aetherinfra.repairs.Repair;
import java.util.List;

/// The repairs with which a new version starts beside the old one, and takes over when the record says so.
public final class ReleasesRepairs {
    private ReleasesRepairs() {}

    public static List<Repair> list() {
        return List.of(new Overlap(), new Switching(), new Autoscaler(), new NodeSettings(), new JarRepository(), new Callees());
    }
}
