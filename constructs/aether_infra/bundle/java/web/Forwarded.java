package repairs.web;

import java.util.HashMap;
import java.util.Map;
import java.util.function.Consumer;
import org.pragmatica.aether.http.AppHttpServerImpl;
import org.pragmatica.aether.http.forward.HttpForwardMessage.HttpForwardRequest;
import org.pragmatica.aether.http.handler.HttpRequestContext;
import org.pragmatica.aether.http.handler.HttpResponseData;
import org.pragmatica.aether.http.handler.security.SecurityPolicy;
import org.pragmatica.consensus.net.ClusterNetwork;
import org.pragmatica.http.ContentType;
import org.pragmatica.http.Headers;
import org.pragmatica.http.HttpMethod;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.http.QueryParams;
import org.pragmatica.http.server.NettyHttpServer.NettyRequestContext;
import org.pragmatica.http.server.ResponseWriter;
import org.pragmatica.serialization.Serializer;
import repairs.web.Endpoint.Selection;

/** Handles a forwarded request like a client's. Access is checked again, because the sending node knows only route prefixes. */
public final class Forwarded {
    /** Aether's error message for a forwarded request that the receiver has not run. */
    static final String NO_ROUTE = "Route not found locally";

    public static void receive(
        AppHttpServerImpl server, HttpRequestContext context, HttpForwardRequest message, ClusterNetwork network, Serializer serializer
    ) {
        var request = new NettyRequestContext(context.requestId(), HttpMethod.valueOf(context.method()), context.path(),
            Headers.headers(context.headers()), QueryParams.queryParams(context.queryParams()), context.body());
        Selection selection = LocalRoutes.select(context.method(), RequestPath.of(request));
        if (selection == null && !hasPrefix(server, context)) {
            // The sender then tries another node.
            server.sendForwardError(network, message, NO_ROUTE);
            return;
        }
        var response = new Reply(data -> server.sendForwardSuccess(network, message, serializer, data));
        Runnable handle = () -> {
            try {
                Requests.handle(server, request, response, selection, false);
            } catch (RuntimeException error) {
                response.send.accept(Errors.reportThrown(error, context));
            }
        };
        if (server.globalSecurityPolicy() instanceof SecurityPolicy.BearerTokenRequired) {
            // Checking a token can wait for the identity provider, and this thread also receives the votes.
            Thread.startVirtualThread(handle);
        } else {
            handle.run();
        }
    }

    private static boolean hasPrefix(AppHttpServerImpl server, HttpRequestContext request) {
        String path = server.normalizePath(request.path());
        return !server.findLocalRouterForPath(server.httpRoutePublisher().unwrap(), request.method(), path).isEmpty();
    }

    private static final class Reply implements ResponseWriter {
        private final Map<String, String> headers = new HashMap<>();
        private final Consumer<HttpResponseData> send;

        Reply(Consumer<HttpResponseData> send) {
            this.send = send;
        }

        @Override
        public ResponseWriter header(String name, String value) {
            headers.put(name, value);
            return this;
        }

        @Override
        public void write(HttpStatus status, byte[] body, ContentType type) {
            headers.putIfAbsent("Content-Type", type.headerText());
            // The sending node adds this header with its own id.
            headers.remove("X-Node-Id");
            send.accept(new HttpResponseData(Statuses.findExactCode(status.code()), Map.copyOf(headers), body));
        }
    }
}
