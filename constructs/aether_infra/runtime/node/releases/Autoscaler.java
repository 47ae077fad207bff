package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import org.pragmatica.aether.controller.fsm.ControlLoopContext;

/// Turns off Aether's slice autoscaler, for which no setting exists.
///
/// **The bug.** It also evaluates replaced versions, and can bring one back. Every core node must run every slice anyway.
final class Autoscaler implements Repair {
    @Override
    public String name() {
        return "autoscaler";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.guard("org/pragmatica/aether/controller/fsm/ControlLoopContext", "runEvaluationCycle", Hooks.class);
    }

    public static final class Hooks {
        private Hooks() {}

        public static boolean runEvaluationCycle(ControlLoopContext loop) {
            return false;
        }
    }
}
