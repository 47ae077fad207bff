package aetherinfra.overload;

import aetherinfra.repairs.Patcher;
import aetherinfra.repairs.Repair;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.util.ReferenceCountUtil;
import java.io.File;
import java.net.SocketException;
import org.pragmatica.http.server.NettyHttpServer$HttpServerInitializer;

/// Limits the time and the memory of the application port's connections, and counts their responses.
///
/// **The bug.** Aether has no timeouts, and buffers any number of uploads. Its counts are unavailable under overload.
final class ConnectionLimits implements Repair {
    @Override
    public String name() {
        return "connection-limits";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.atEnd("org/pragmatica/http/server/NettyHttpServer$HttpServerInitializer", "initChannel", Hooks.class);
        patcher.link(Availability.class, Deadlines.class, Deadlines.HeaderDeadline.class, Deadlines.Idle.class);
        patcher.link(RequestCounts.class, Responses.class, Settings.class, Uploads.class);
    }

    public static final class Hooks {
        private static final int APPLICATION_PORT =
                Integer.parseInt(System.getenv().getOrDefault("AETHER_INFRA_APPLICATION_PORT", "0"));

        private Hooks() {}

        /// Each handler sees the responses of the later handlers, including the aggregator's rejection of a large body.
        public static void initChannel(NettyHttpServer$HttpServerInitializer server, SocketChannel connection) {
            if (connection.localAddress().getPort() != APPLICATION_PORT) {
                return;
            }
            var pipeline = connection.pipeline();
            var aggregator = pipeline.context(HttpObjectAggregator.class);
            pipeline.addBefore(aggregator.name(), "counts", new RequestCounts());
            if (Settings.TIMEOUT_SECONDS > 0) {
                pipeline.addFirst("idle", new Deadlines.Idle());
                pipeline.addBefore(aggregator.name(), "deadlines", new Deadlines());
            }
            if (Settings.MAX_CONCURRENT_REQUESTS > 0) {
                pipeline.addBefore(aggregator.name(), "uploads", new Uploads((HttpObjectAggregator) aggregator.handler()));
            }
            pipeline.addAfter(aggregator.name(), "availability", new Availability());
        }
    }

    /// With a limit, responds with 503 until the node has joined its cluster, where Aether would send 404.
    private static final class Availability extends ChannelInboundHandlerAdapter {
        private static final File REJECTING = Settings.SUPERVISOR_FILES.resolve("rejecting").toFile();

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (Settings.MAX_CONCURRENT_REQUESTS > 0 && message instanceof HttpRequest && REJECTING.exists()) {
                ReferenceCountUtil.release(message);
                Responses.sendAndClose(context, Responses.createUnavailable());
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
    }
}
