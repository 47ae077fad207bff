package aetherinfra.repairs;

import org.pragmatica.aether.node.BootstrapAdminKeyRegistrar;
import org.pragmatica.consensus.leader.LeaderNotification;

/// Keeps Aether from creating an API key of its own.
///
/// **The bug.** A new cluster's leader derives an ADMIN key from the cluster's secret, and prints it. Whoever reads the log
/// controls the cluster, and no rotation of the API keys changes that.
///
/// **The repair.** The part that creates the key never learns that its node leads.
final class BootstrapKey implements Repair {
    @Override
    public String name() {
        return "bootstrap-key";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.guard("org/pragmatica/aether/node/BootstrapAdminKeyRegistrar", "onLeaderChange", Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static boolean onLeaderChange(BootstrapAdminKeyRegistrar registrar, LeaderNotification.LeaderChange change) {
            return false;
        }
    }
}
