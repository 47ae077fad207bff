package aetherinfra.releases;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.aether.deployment.node.fsm.NodeDeploymentState$Active;
import org.pragmatica.aether.http.HttpRoutePublisherImpl;
import org.pragmatica.aether.invoke.ScheduledTaskManager$Context;
import org.pragmatica.aether.invoke.ScheduledTaskRegistry$ScheduledTask;
import org.pragmatica.aether.slice.SliceState;
import org.pragmatica.aether.slice.kvstore.AetherKey.SliceNodeKey;
import org.pragmatica.http.routing.Handler;
import org.pragmatica.http.routing.RequestContext;

/// Moves the requests and the schedules of an application to its new version at once, when the record changes.
///
/// **The bug.** Of two versions, each route goes to the one whose coordinates sort first, as soon as its slice has started.
/// The schedules of both fire. A slice stops, and loses its database, in the middle of its requests.
///
/// **The repair.** Only the recorded version gets new work, and the other one stops once it has finished its own.
final class Switching implements Repair {
    private static final String NODE = "org/pragmatica/aether/deployment/node/fsm/NodeDeploymentState$Active";
    private static final String ROUTES = "org/pragmatica/aether/http/HttpRoutePublisherImpl";

    @Override
    public String name() {
        return "switching";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.before(NODE, "onEntry", Hooks.class);
        patcher.guard(NODE, "handleUnloading", Hooks.class);
        patcher.redirect(ROUTES, "resolveServed", "Map.entrySet", Hooks.class);
        patcher.replaceArgument(ROUTES, "recordedHandle", 0, Hooks.class);
        patcher.after("org/pragmatica/aether/invoke/ScheduledTaskManager$TaskOps", "shouldFire", Hooks.class);
        patcher.link(Applications.class, Blueprints.class, Work.class);
    }

    public static final class Hooks {
        private static final ScopedValue<Boolean> HAS_WAITED = ScopedValue.newInstance();

        private Hooks() {}

        public static void onEntry(NodeDeploymentState$Active node) {
            Applications.follow(node.ctx());
        }

        /// The routes from which Aether chooses that of a request, by slice.
        public static Set<Map.Entry<Artifact, Object>> resolveServed(Map<Artifact, Object> routes) {
            var isServing = Applications.serving();
            var selected = new HashMap<>(routes);
            selected.keySet().removeIf(isServing.negate());
            return selected.entrySet();
        }

        public static <T> Handler<T> recordedHandle(
                HttpRoutePublisherImpl routes, Handler<T> handler, RequestContext request, Artifact slice, String method) {
            return context -> Work.count(slice, () -> handler.handle(context));
        }

        public static boolean shouldFire(boolean isDue, ScheduledTaskManager$Context scheduler, ScheduledTaskRegistry$ScheduledTask task) {
            return isDue && Applications.serving().test(task.artifact());
        }

        /// Aether calls this on the thread that applies the cluster's writes, which must not wait.
        public static boolean handleUnloading(NodeDeploymentState$Active node, SliceNodeKey instance) {
            if (HAS_WAITED.isBound()) {
                return true;
            }
            Thread.startVirtualThread(() -> {
                Work.awaitEnd(instance.artifact());
                var latest = node.deployments().get(instance);
                if (latest == null || latest.state() == SliceState.UNLOAD) {
                    ScopedValue.where(HAS_WAITED, true).run(() -> node.processStateTransition(instance, SliceState.UNLOAD));
                }
                if (Blueprints.read(node.ctx().kvStore()).findOwner(instance.artifact()).isEmpty()) {
                    JarStore.release(instance.artifact());
                }
            });
            return false;
        }
    }
}
