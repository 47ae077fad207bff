package repairs.web;

import java.util.List;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalRouteInfo;
import org.pragmatica.aether.http.adapter.SliceRouter;

/** A route of a slice that runs on this node. */
sealed interface Endpoint permits GeneratedEndpoint, CustomEndpoint {
    /** Stands for a parameter in a template. No literal segment contains a slash. */
    String PARAMETER = "/";

    /** What Aether knows of the route. */
    LocalRouteInfo info();

    /** The segments of the path. */
    List<String> template();

    boolean matches(RequestPath path);

    /** Returns null if the route must not handle this spelling of a matching path. */
    Selection select(RequestPath path);

    default int strictness() {
        return info().security().strength();
    }

    /** Of two endpoints that match a path, the one with the greater rank has the leftmost literal that the other lacks. */
    default String rank() {
        var rank = new StringBuilder();
        for (String segment : template()) {
            rank.append(segment.equals(PARAMETER) ? '1' : '2');
        }
        return rank.toString();
    }

    /** The endpoint that decides the access to one request, and the handler that goes with it. */
    record Selection(Endpoint endpoint, SliceRouter handler) {}
}
