package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.QueryStringDecoder;
import java.util.List;
import org.pragmatica.http.server.NettyHttpServer$HttpServerInitializer;

/// Keeps an encoded character of a path inside its segment.
///
/// **The bug.** Aether decodes a path before it parses it. `a%2Fb` becomes two segments, and the handler gets `a` for `a%3Fb`.
/// It also strips the path for the policy only, so `/users/me%20` runs `/users/{name}` with the policy of `/users/me`.
///
/// **The repair.** Those characters are encoded twice on arrival, and decoded again in the route's parameters.
final class Paths implements Repair {
    @Override
    public String name() {
        return "paths";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.atEnd(WebRepairs.INITIALIZER, "initChannel", Hooks.class);
        patcher.after(WebRepairs.REQUEST_CONTEXT, "initPathParams", Hooks.class);
        patcher.link(Internals.class);
    }

    public static final class Hooks extends ChannelInboundHandlerAdapter {
        private Hooks() {}

        public static void initChannel(NettyHttpServer$HttpServerInitializer server, SocketChannel connection) {
            if (Internals.isApplicationPort(server)) {
                connection.pipeline().addAfter(connection.pipeline().context(HttpObjectAggregator.class).name(), "paths", new Hooks());
            }
        }

        public static List<String> initPathParams(List<String> parameters) {
            return parameters.stream().map(Segments::decode).toList();
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (message instanceof HttpRequest request) {
                var path = new QueryStringDecoder(request.uri()).rawPath();
                request.setUri(Segments.protect(path) + request.uri().substring(path.length()));
            }
            context.fireChannelRead(message);
        }
    }
}
