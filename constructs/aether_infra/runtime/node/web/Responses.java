package aetherinfra.web;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import org.pragmatica.aether.http.HttpRoutePublisher.LocalResolution;
import org.pragmatica.http.ContentType;
import org.pragmatica.http.JsonCodec;
import org.pragmatica.http.ResponseSerializer;
import org.pragmatica.http.server.NettyHttpServer$HttpServerInitializer;
import org.pragmatica.lang.Option;
import org.pragmatica.lang.Result;

/// Gives each request a response with the slice's status, and leaves the cause of a server error in the log.
///
/// **The bug.** A 5xx response has its cause, such as a database's row, and even a 400 can have a stack trace. Aether knows 22
/// statuses, and turns all others into 500. A router that throws an error, or returns an invalid header, sends no response.
///
/// **The repair.** [GuardedRouter] wraps each router, and passes the status in a header, which also survives forwarding.
final class Responses implements Repair {
    @Override
    public String name() {
        return "responses";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.after(WebRepairs.PUBLISHER, "resolveLocal", Hooks.class);
        patcher.atEnd(WebRepairs.INITIALIZER, "initChannel", Hooks.class);
        patcher.redirect(WebRepairs.ROUTER, "serializeSuccess", "ResponseSerializer.serialize", Hooks.class);
        patcher.link(GuardedRouter.class, Internals.class, Problems.class);
    }

    public static final class Hooks extends ChannelOutboundHandlerAdapter {
        private Hooks() {}

        public static Option<LocalResolution> resolveLocal(Option<LocalResolution> found) {
            return found.map(local -> new LocalResolution(local.route(), local.router().map(GuardedRouter::new)));
        }

        public static void initChannel(NettyHttpServer$HttpServerInitializer server, SocketChannel connection) {
            connection.pipeline().addAfter(connection.pipeline().context(HttpObjectAggregator.class).name(), "status", new Hooks());
        }

        /// Aether drops the reason why it cannot write a result, but logs an exception with the request's id.
        public static Result<byte[]> serializeSuccess(Object value, ContentType type, JsonCodec json) {
            var body = ResponseSerializer.serialize(value, type, json);
            if (body instanceof Result.Failure<?> failure) {
                throw new IllegalStateException(failure.cause().message());
            }
            return body;
        }

        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
            if (message instanceof HttpResponse response && response.headers().get(GuardedRouter.STATUS) instanceof String status) {
                response.setStatus(HttpResponseStatus.valueOf(Integer.parseInt(status)));
                response.headers().remove(GuardedRouter.STATUS);
            }
            context.write(message, written);
        }
    }
}
