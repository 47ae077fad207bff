package repairs.web;

import java.util.Set;
import org.pragmatica.aether.http.forward.HttpForwarder$1httpForwarder;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.consensus.NodeId;
import org.pragmatica.lang.Cause;
import org.pragmatica.lang.Promise;

/** Keeps a forwarded POST or PATCH from running twice. Aether resends it to the next node if the first node is slow or leaves. */
public final class Retries {
    private static final Set<String> NOT_IDEMPOTENT = Set.of("POST", "PATCH");
    /** The sending node's error message if the receiver has not run the request. */
    private static final String DECLINED = "Remote processing failed: " + Forwarded.NO_ROUTE;

    /** Marks a retry that `fail` must check. If the request could not be sent at all, Aether runs the retry directly. */
    private record GuardedRetry(Runnable retry, Promise<?> response) implements Runnable {
        @Override
        public void run() {
            retry.run();
        }
    }

    public static void send(
        HttpForwarder$1httpForwarder forwarder, HttpRequestContext request, Promise<?> response, NodeId target, String id, Runnable retry
    ) {
        Runnable onFailure = NOT_IDEMPOTENT.contains(request.method()) ? new GuardedRetry(retry, response) : retry;
        forwarder.forwardToNode(request, response, target, id, onFailure);
    }

    /** Handles the failure of a request that was sent. A POST or PATCH is retried only if the receiver has not run it. */
    public static void fail(
        HttpForwarder$1httpForwarder forwarder, Cause cause, String correlationId, NodeId target, String id, Runnable retry
    ) {
        Runnable next = retry;
        if (retry instanceof GuardedRetry guarded && !DECLINED.equals(cause.message())) {
            next = () -> guarded.response().fail(cause);
        }
        forwarder.handleInternalFailure(cause, correlationId, target, id, next);
    }
}
