package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.TooLongHttpHeaderException;
import io.netty.handler.codec.http.TooLongHttpLineException;
import io.netty.util.ReferenceCountUtil;
import java.net.SocketException;
import org.pragmatica.http.HttpMethod;
import org.pragmatica.http.server.NettyHttpServer$HttpServerInitializer;

/// Runs only well-formed requests, one at a time, on the application port and on the management port.
///
/// **The bug.** Aether runs a request that Netty has failed to parse, and the next one on that connection hangs. It treats an
/// unknown method as `GET`. Responses overtake each other, and some requests can hide another one from a proxy.
///
/// **The repair.** These hooks reject what Aether would misread, and [Pipelining] keeps the order and closes the connection.
final class Connections implements Repair {
    @Override
    public String name() {
        return "connections";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.atEnd(WebRepairs.INITIALIZER, "initChannel", Hooks.class);
        patcher.link(Pipelining.class);
    }

    public static final class Hooks extends ChannelInboundHandlerAdapter {
        private Hooks() {}

        public static void initChannel(NettyHttpServer$HttpServerInitializer server, SocketChannel connection) {
            var pipeline = connection.pipeline();
            // This handler precedes the aggregator, which removes some of the ambiguous headers.
            pipeline.addAfter(pipeline.context(HttpServerCodec.class).name(), "pipelining", new Pipelining());
            pipeline.addAfter(pipeline.context(HttpObjectAggregator.class).name(), "screening", new Hooks());
        }

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (message instanceof HttpRequest request && findFault(request) instanceof HttpResponseStatus status) {
                ReferenceCountUtil.release(request);
                var response = new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, status);
                response.headers().set("Content-Length", "0").set("Connection", "close");
                context.writeAndFlush(response);
            } else {
                context.fireChannelRead(message);
            }
        }

        /// Closes a reset connection silently. Aether logs a stack trace for each, which adds load when clients give up.
        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable error) {
            if (error instanceof SocketException) {
                context.close();
            } else {
                context.fireExceptionCaught(error);
            }
        }

        /// Returns null for a well-formed request.
        private static HttpResponseStatus findFault(HttpRequest request) {
            var error = request.decoderResult().cause();
            if (error instanceof TooLongHttpHeaderException) {
                return HttpResponseStatus.REQUEST_HEADER_FIELDS_TOO_LARGE;
            }
            if (error instanceof TooLongHttpLineException) {
                return HttpResponseStatus.REQUEST_URI_TOO_LONG;
            }
            if (error != null || Segments.hasInvalidEscape(request.uri())) {
                return HttpResponseStatus.BAD_REQUEST;
            }
            return HttpMethod.httpMethod(request.method().name()).isSuccess() ? null : HttpResponseStatus.METHOD_NOT_ALLOWED;
        }
    }
}
