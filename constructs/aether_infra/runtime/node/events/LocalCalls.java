package aetherinfra.events;

import aetherinfra.releases.Work;
import aetherinfra.repairs.Linker;
import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.lang.invoke.VarHandle;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.endpoint.EndpointRegistry$Endpoint;
import org.pragmatica.aether.invoke.SliceInvoker;
import org.pragmatica.aether.invoke.SliceInvokerImpl;
import org.pragmatica.aether.slice.MethodName;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.io.TimeSpan;

/// Keeps a call between slices, and a scheduled task, on the caller's node.
///
/// **The bug.** Aether calls the nodes round-robin, including one that has just died. The failure of one node thus fails
/// requests on all others. A task for every node may run twice on one node, and not on another. Only a call to another
/// node has a timeout.
///
/// **The repair.** While a slice runs on this node, it gets this node's calls, also once it has been told to stop. A local call
/// gets the timeout.
final class LocalCalls implements Repair {
    private static final String INVOKER = "org/pragmatica/aether/invoke/SliceInvokerImpl";

    @Override
    public String name() {
        return "local-calls";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after(INVOKER, "selectEndpointWithAffinity", Hooks.class);
        patcher.after(INVOKER, "invokeLocal", Hooks.class);
    }

    public static final class Hooks {
        private static final Class<?> OWNER = Linker.privateClass(INVOKER.replace('/', '.'));
        private static final VarHandle SELF = Linker.privateField(OWNER, "self", NodeId.class);
        private static final VarHandle TIMEOUT_MILLIS = Linker.privateField(OWNER, "timeoutMs", long.class);

        private Hooks() {}

        public static Promise<?> selectEndpointWithAffinity(Promise<?> selected, SliceInvokerImpl invoker, Artifact slice, MethodName method) {
            if (!((SliceInvoker) invoker).hasLocalSlice(slice)) {
                return selected;
            }
            return Promise.success(new EndpointRegistry$Endpoint(slice, method, 0, (NodeId) SELF.get((Object) invoker)));
        }

        public static Promise<?> invokeLocal(Promise<?> call, SliceInvokerImpl invoker, Artifact slice) {
            var timeout = TimeSpan.timeSpan((long) TIMEOUT_MILLIS.get((Object) invoker)).millis();
            return Work.count(slice, () -> call.timeout(timeout));
        }
    }
}
