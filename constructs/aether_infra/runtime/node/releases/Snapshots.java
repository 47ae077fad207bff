package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;

/// Lets the cluster's repository store a `SNAPSHOT`.
///
/// Aether rejects any version with that word, because stored bytes can never change. That rule stays: `app deploy` gives
/// each further build a suffix.
final class Snapshots implements Repair {
    @Override
    public String name() {
        return "snapshots";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after("org/pragmatica/aether/resource/artifact/VersionOrder", "isSnapshot", Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static boolean isSnapshot(boolean result) {
            return false;
        }
    }
}
