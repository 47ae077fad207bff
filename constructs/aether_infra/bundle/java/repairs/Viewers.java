package repairs;

import java.util.regex.Pattern;
import org.pragmatica.aether.api.ManagementServerImpl;
import org.pragmatica.aether.http.handler.security.RoleEnforcer;
import org.pragmatica.aether.http.handler.security.RoutePermission;
import org.pragmatica.aether.http.handler.security.SecurityContext;
import org.pragmatica.lang.Result;
import protocol.Protocol;

/** Limits a VIEWER key to the cluster's health and metrics. Aether lets it read everything, even settings and JARs. */
public final class Viewers {
    /** The paths that a VIEWER may read. Events, traces and a blueprint's status are omitted: their errors can quote a secret. */
    private static final Pattern READABLE = Pattern.compile("/api/(" + String.join("|",
        "status", "health", "nodes", "nodes/lifecycle", "node/lifecycle/[\\w-]+", "cluster/topology",
        "blueprints", "slices", "node/slices", "node/routes",
        "metrics", "metrics/(comprehensive|derived|history|prometheus|transport)", "node-metrics", "invocation-metrics") + ")");
    /** The supervisors may read every path. Their key is only a VIEWER, because every probe sends it: see join-keys.sh. */
    private static final String SUPERVISOR = "api-key:" + Protocol.NODE_KEY_NAME;

    public static Result<SecurityContext> authorize(
        ManagementServerImpl server, SecurityContext caller, RoutePermission permission, String method, String path) {
        boolean isReadable = READABLE.matcher(path).matches() || caller.principal().value().equals(SUPERVISOR);
        if (permission == RoutePermission.ALL_AUTHENTICATED && !isReadable) {
            // This denial is not audited: Aether would record it as an event, and displace the events that the supervisor needs.
            return RoleEnforcer.enforce(caller, RoutePermission.OPERATOR_AND_ABOVE);
        }
        return server.enforceAndAuditDenial(caller, permission, method, path);
    }
}
