package aetherinfra.repairs;

import java.lang.invoke.VarHandle;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import org.pragmatica.aether.api.ManagementServerImpl;
import org.pragmatica.aether.api.WebSocketAuthenticator;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.security.RoutePermission;
import org.pragmatica.aether.http.handler.security.SecurityContext;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.aether.http.security.SecurityValidator;
import org.pragmatica.http.websocket.WebSocketSession;

/// Lets a key below ADMIN read only the cluster's health and metrics.
///
/// **The bug.** Every key, including that of the applications' clients, can read every route of the management API and its
/// WebSockets. They have the nodes' settings with their passwords, the JARs, the streams, and errors that can quote a secret.
///
/// **The repair.** A route that Aether opens to every key needs ADMIN unless it is listed here, so a new one is closed.
final class Readers implements Repair {
    @Override
    public String name() {
        return "readers";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replaceArgument("org/pragmatica/aether/api/ManagementServerImpl", "enforceAndAuditDenial", 1, Hooks.class);
        patcher.replaceArgument("org/pragmatica/aether/api/WebSocketAuthenticator", "validateApiKeyAndRespond", 1, Hooks.class);
    }

    public static final class Hooks {
        private static final Pattern READABLE = Pattern.compile("(/health/(live|ready)/[\\w-]+)|/api/v1/(" + String.join("|",
                "whoami", "health", "nodes", "nodes/live", "nodes/(status|lifecycle|metrics)(/[\\w-]+)?", "cluster/topology",
                "blueprints", "slices", "routes", "metrics", "metrics/(comprehensive|derived|history|prometheus|timeouts|transport)",
                "invocations/metrics") + ")");
        private static final VarHandle VALIDATOR =
                Linker.privateField(WebSocketAuthenticator.class, "securityValidator", SecurityValidator.class);

        private Hooks() {}

        public static RoutePermission enforceAndAuditDenial(
                ManagementServerImpl server, SecurityContext caller, RoutePermission permission, String method, String path) {
            var isReadable = method.equals("GET") && READABLE.matcher(path).matches();
            return permission.equals(RoutePermission.ALL_AUTHENTICATED) && !isReadable ? RoutePermission.ADMIN_ONLY : permission;
        }

        /// Replaces a key below ADMIN with the empty one, which Aether rejects.
        public static String validateApiKeyAndRespond(
                WebSocketAuthenticator authenticator, WebSocketSession session, String key, Runnable onSuccess) {
            var request = HttpRequestContext.httpRequestContext("/ws", "GET", Map.of(), Map.of("x-api-key", List.of(key)), "role");
            var caller = ((SecurityValidator) VALIDATOR.get(authenticator)).validate(request, SecurityPolicy.apiKeyRequired());
            return caller.isSuccess() && RoutePermission.ADMIN_ONLY.allows(caller.unwrap().authorizationRole()) ? key : "";
        }
    }
}
