package aetherinfra.lone;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import org.pragmatica.aether.invoke.ScheduledTaskManager$Context;
import org.pragmatica.aether.invoke.ScheduledTaskRegistry$ScheduledTask;

/// Makes Aether's JVM a worker, also if a custom command starts it.
///
/// Aether's main class runs a [LoneNode]. That leads its own cluster, but must not fire the schedules of a leader.
public final class Workers implements Repair {
    /// The system property that the supervisor of a worker sets.
    public static final String PROPERTY = "aether-infra.worker";

    @Override
    public String name() {
        return "workers";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replace("org/pragmatica/aether/Main", "main", LoneNode.class);
        patcher.replaceArgument("org/pragmatica/aether/invoke/ScheduledTaskManager$TaskOps", "eligible", 2, Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static boolean eligible(ScheduledTaskManager$Context scheduler, ScheduledTaskRegistry$ScheduledTask task, boolean isLeader) {
            return false;
        }
    }
}
