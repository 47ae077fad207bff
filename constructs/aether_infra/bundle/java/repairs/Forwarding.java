package repairs;

import org.pragmatica.aether.http.forward.HttpForwardMessage.HttpForwardRequest;
import org.pragmatica.messaging.Message;
import org.pragmatica.messaging.MessageRouter;

/**
 * Lets a stopping node reject a forwarded request, so that its sender tries another node at once.
 *
 * <p>Aether ignores all messages during the seconds after it has stopped its slices and before it closes its connections.
 */
public final class Forwarding {
    private static volatile Object stoppedRouter;

    public static void quiesce(Object router) {
        stoppedRouter = router;
    }

    public static void route(MessageRouter routes, Message message, MessageRouter.DelegateRouter.DelegateRouterImpl router) {
        if (router != stoppedRouter || message instanceof HttpForwardRequest) {
            routes.route(message);
        }
    }
}
