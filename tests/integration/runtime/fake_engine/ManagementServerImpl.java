package org.pragmatica.aether.api;

import org.pragmatica.aether.http.handler.security.RoutePermission;
import org.pragmatica.aether.http.handler.security.SecurityContext;
import org.pragmatica.lang.Result;

/** Prints the role that a GET request for each argument needs. As in Aether, every key may read every path. */
public class ManagementServerImpl {
    Result<SecurityContext> enforceAndAuditDenial(SecurityContext caller, RoutePermission permission, String method, String path) {
        IO.println(permission.minimumRole() + " " + path);
        return null;
    }

    static void main(String[] paths) {
        for (var path : paths) {
            new ManagementServerImpl().enforceAndAuditDenial(null, RoutePermission.ALL_AUTHENTICATED, "GET", path);
        }
    }
}
