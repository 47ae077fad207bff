package aetherinfra.events;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import org.pragmatica.aether.invoke.ScheduledTaskManager$Context;
import org.pragmatica.aether.invoke.ScheduledTaskRegistry$ScheduledTask;
import org.pragmatica.aether.slice.ExecutionMode;

/// Lets a schedule for all nodes fire on all of them.
///
/// **The bug.** A node starts the timer only if it already runs the slice when the first node announces the task.
///
/// **The repair.** Every node starts the timer. At each tick, Aether checks anyway whether the slice runs on that node.
final class EveryNode implements Repair {
    @Override
    public String name() {
        return "every-node";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after("org/pragmatica/aether/invoke/ScheduledTaskManager$TaskOps", "eligible", Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static boolean eligible(boolean isEligible, ScheduledTaskManager$Context scheduler, ScheduledTaskRegistry$ScheduledTask task) {
            return isEligible || task.executionMode() == ExecutionMode.ALL && !task.paused();
        }
    }
}
