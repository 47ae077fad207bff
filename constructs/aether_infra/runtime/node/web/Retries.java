package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import java.util.Set;
import org.pragmatica.aether.http.forward.HttpForwardMessage.Pipeline;
import org.pragmatica.aether.http.forward.HttpForwarder$1httpForwarder;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Promise;
import org.pragmatica.lang.io.TimeSpan;
import org.pragmatica.lang.utils.Causes;
import org.pragmatica.lang.utils.Deadline;

/// Keeps a forwarded `POST` or `PATCH` from running twice.
///
/// **The bug.** A node that lacks a slice forwards its requests, and sends each again if the receiver is slow or leaves.
///
/// **The repair.** Such a request is sent again only if the receiver has declined it. `max_retries = 0` would also end those
/// retries, and those of the management API.
final class Retries implements Repair {
    private static final String FORWARDER = "org/pragmatica/aether/http/forward/HttpForwarder$1httpForwarder";

    @Override
    public String name() {
        return "retries";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replaceArgument(FORWARDER, "forwardToNode", 7, Hooks.class);
        patcher.replaceArgument(FORWARDER, "handleInternalFailure", 5, Hooks.class);
    }

    public static final class Hooks {
        private static final Set<String> NOT_IDEMPOTENT = Set.of("POST", "PATCH");
        private static final Set<String> DECLINED = Set.of(
                "Remote processing failed: Route not found locally",
                "Remote processing failed: Node is draining and cannot accept new execution");

        private Hooks() {}

        public static Runnable forwardToNode(HttpForwarder$1httpForwarder forwarder, HttpRequestContext request, Promise<?> response,
                NodeId target, String id, Pipeline pipeline, TimeSpan timeout, Deadline deadline, Runnable retry) {
            return pipeline == Pipeline.APP && NOT_IDEMPOTENT.contains(request.method()) ? new GuardedRetry(retry, response) : retry;
        }

        /// Handles the failure of a request that was sent. Aether has logged the cause.
        public static Runnable handleInternalFailure(HttpForwarder$1httpForwarder forwarder, Cause cause, String correlationId,
                NodeId target, String id, TimeSpan timeout, Runnable retry) {
            if (retry instanceof GuardedRetry guarded && !DECLINED.contains(cause.message())) {
                return () -> guarded.response().fail(Causes.cause("Gateway Timeout"));
            }
            return retry;
        }
    }

    /// Marks a retry that needs the check. If a request could not be sent at all, Aether runs the retry directly.
    private record GuardedRetry(Runnable retry, Promise<?> response) implements Runnable {
        @Override
        public void run() {
            retry.run();
        }
    }
}
