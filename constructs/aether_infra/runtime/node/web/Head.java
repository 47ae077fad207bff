package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import org.pragmatica.aether.http.AppHttpServerAdapter;
import org.pragmatica.http.Headers;
import org.pragmatica.http.HttpMethod;
import org.pragmatica.http.HttpRequest;
import org.pragmatica.http.QueryParams;
import org.pragmatica.http.server.ResponseWriter;

/// Runs the `GET` route for a `HEAD` request that has no route of its own. Aether responds with 404.
final class Head implements Repair {
    @Override
    public String name() {
        return "head";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.replaceArgument(WebRepairs.SERVER, "handleRequestInScope", 0, Hooks.class);
        patcher.link(Internals.class);
    }

    public static final class Hooks {
        private Hooks() {}

        /// Netty's codec remembers the original method, and leaves out the body.
        public static HttpRequest handleRequestInScope(AppHttpServerAdapter server, HttpRequest request, ResponseWriter response, String id) {
            if (request.method() != HttpMethod.HEAD || Internals.hasRoute(server, request)) {
                return request;
            }
            return new Request(id, HttpMethod.GET, request.path(), request.headers(), request.queryParams(), request.body());
        }
    }

    private record Request(String requestId, HttpMethod method, String path, Headers headers, QueryParams queryParams, byte[] body)
            implements HttpRequest {}
}
