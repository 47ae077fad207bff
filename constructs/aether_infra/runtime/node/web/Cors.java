package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpServerCodec;
import java.util.List;
import java.util.stream.Stream;
import org.pragmatica.aether.http.AppHttpServerAdapter;
import org.pragmatica.http.HttpMethod;
import org.pragmatica.http.HttpRequest;
import org.pragmatica.http.server.NettyHttpServer$HttpServerInitializer;
import org.pragmatica.http.server.ResponseWriter;

/// Lets pages from the `cors_origins` read every response of the application port. Aether has no CORS. Cookies are never allowed.
final class Cors implements Repair {
    @Override
    public String name() {
        return "cors";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.atEnd(WebRepairs.INITIALIZER, "initChannel", Hooks.class);
        patcher.guard(WebRepairs.SERVER, "handleRequestInScope", Hooks.class);
        patcher.link(Internals.class);
    }

    /// Each instance follows one connection, which has one request at a time.
    public static final class Hooks extends ChannelDuplexHandler {
        private static final String ANY = "*";
        private static final String ALLOW_ORIGIN = "Access-Control-Allow-Origin";
        private static final String PREFLIGHT_SECONDS = "600";
        private static final List<String> ORIGINS = Stream.of(System.getenv().getOrDefault("AETHER_INFRA_CORS_ORIGINS", "").split(","))
                .filter(each -> !each.isEmpty())
                .toList();

        private String origin;

        private Hooks() {}

        public static void initChannel(NettyHttpServer$HttpServerInitializer server, SocketChannel connection) {
            if (!ORIGINS.isEmpty() && Internals.isApplicationPort(server)) {
                connection.pipeline().addAfter(connection.pipeline().context(HttpServerCodec.class).name(), "cors", new Hooks());
            }
        }

        /// Answers a preflight. It allows every method and header, because the request that follows still needs its credentials.
        public static boolean handleRequestInScope(AppHttpServerAdapter server, HttpRequest request, ResponseWriter response, String id) {
            if (request.method() != HttpMethod.OPTIONS || request.headers().getAll("Origin").stream().noneMatch(Hooks::isAllowed)) {
                return true;
            }
            var methods = request.headers().getAll("Access-Control-Request-Method");
            if (methods.isEmpty() || Internals.hasRoute(server, request)) {
                return true;
            }
            response.header("Access-Control-Allow-Methods", methods.getFirst())
                    .header("Access-Control-Allow-Headers", String.join(",", request.headers().getAll("Access-Control-Request-Headers")))
                    .header("Access-Control-Max-Age", PREFLIGHT_SECONDS)
                    .noContent();
            return false;
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (message instanceof io.netty.handler.codec.http.HttpRequest request) {
                origin = request.headers().get("Origin");
            }
            context.fireChannelRead(message);
        }

        /// A response whose router has set the allowed origin stays unchanged.
        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
            if (message instanceof HttpResponse response && !response.headers().contains(ALLOW_ORIGIN)) {
                // Without this header, a cache would serve the response for one origin to all origins.
                response.headers().add("Vary", "Origin");
                if (origin != null && isAllowed(origin)) {
                    response.headers().set(ALLOW_ORIGIN, ORIGINS.contains(ANY) ? ANY : origin).set("Access-Control-Expose-Headers", ANY);
                }
            }
            context.write(message, written);
        }

        private static boolean isAllowed(String origin) {
            return ORIGINS.contains(ANY) || ORIGINS.contains(origin);
        }
    }
}
