package repairs.web;

import java.util.List;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.adapter.SliceRouter;

/** A route of a slice that runs on this node. */
sealed interface Endpoint permits GeneratedEndpoint, CustomEndpoint {
    /** Stands for a parameter in a template. No literal segment contains a slash. */
    String PARAMETER = "/";

    /** Aether's description of the route: its method, prefix, slice and policy. */
    LocalRouteInfo info();

    /** The segments of the path. */
    List<String> template();

    boolean matches(RequestPath path);

    /** Returns the policy and the handler for a matching path, or null if the route does not accept the path's spelling. */
    Selection select(RequestPath path);

    default int strictness() {
        return info().security().strength();
    }

    /** If two endpoints match a path, the greater rank wins. At the first difference, a literal segment outranks a parameter. */
    default String rank() {
        var rank = new StringBuilder();
        for (String segment : template()) {
            rank.append(segment.equals(PARAMETER) ? '1' : '2');
        }
        return rank.toString();
    }

    /** The endpoint whose policy applies to a request, and the handler that runs the request. */
    record Selection(Endpoint endpoint, SliceRouter handler) {}
}
