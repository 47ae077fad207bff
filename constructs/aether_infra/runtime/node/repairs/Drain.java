package aetherinfra.repairs;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.FullHttpRequest;
import io.netty.handler.codec.http.FullHttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpVersion;
import java.io.File;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.locks.LockSupport;
import org.pragmatica.http.server.NettyHttpServer$HttpRequestHandler;

/// Moves clients to other nodes before this node stops.
///
/// **The bug.** Aether never closes a connection. Behind a load balancer of layer 4 or a Kubernetes Service, a client keeps
/// its connection after the node has left the load balancer, so its requests fail when the node stops.
///
/// **The repair.** While the supervisor's file `draining` exists, each connection closes after its next response, and says so.
/// The health check of a node port then fails, because such a load balancer cannot reach the health port. Once the file
/// `drained` exists, the connections that are still idle close too.
final class Drain implements Repair {
    @Override
    public String name() {
        return "drain";
    }

    @Override
    public void prepare(Patcher patcher) {
        patcher.guard("org/pragmatica/http/server/NettyHttpServer$HttpRequestHandler", "handleHttpRequest", Hooks.class);
    }

    /// Each instance follows one connection to the application port. Only that connection's event loop uses it.
    public static final class Hooks extends ChannelOutboundHandlerAdapter {
        private static final String DIRECTORY = System.getProperty("aether-infra.drain", "/tmp");
        private static final int APPLICATION_PORT =
                Integer.parseInt(System.getenv().getOrDefault("AETHER_INFRA_APPLICATION_PORT", "0"));
        private static final String NODE_PORT_CHECK = "/health/";
        private static final long POLL_NANOS = 200_000_000;
        private static final Map<Channel, Hooks> CONNECTIONS = new ConcurrentHashMap<>();

        private static volatile boolean isDraining;

        private int unfinishedRequests;

        static {
            Thread.ofPlatform().daemon().name("drain").start(Hooks::followSupervisor);
        }

        private Hooks() {}

        public static boolean handleHttpRequest(
                NettyHttpServer$HttpRequestHandler handler, ChannelHandlerContext context, FullHttpRequest request) {
            if (((InetSocketAddress) context.channel().localAddress()).getPort() != APPLICATION_PORT) {
                return true;
            }
            follow(context).unfinishedRequests++;
            if (!isDraining || !request.uri().equals(NODE_PORT_CHECK)) {
                return true;
            }
            var response = new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, HttpResponseStatus.SERVICE_UNAVAILABLE);
            response.headers().set("content-length", 0);
            context.writeAndFlush(response);
            return false;
        }

        private static Hooks follow(ChannelHandlerContext context) {
            var channel = context.channel();
            var connection = CONNECTIONS.get(channel);
            if (connection == null) {
                connection = new Hooks();
                CONNECTIONS.put(channel, connection);
                context.pipeline().addBefore(context.name(), "drain", connection);
                channel.closeFuture().addListener(_ -> CONNECTIONS.remove(channel));
            }
            return connection;
        }

        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise promise) {
            if (message instanceof FullHttpResponse response && --unfinishedRequests == 0 && isDraining) {
                response.headers().set("connection", "close");
                context.write(message, promise).addListener(_ -> context.channel().close());
            } else {
                context.write(message, promise);
            }
        }

        /// Idle connections are closed only once in each drain, because a request may be in transit.
        private static void followSupervisor() {
            for (var wasDrained = false; ; LockSupport.parkNanos(POLL_NANOS)) {
                isDraining = new File(DIRECTORY, "draining").exists();
                var isDrained = new File(DIRECTORY, "drained").exists();
                if (isDrained && !wasDrained) {
                    CONNECTIONS.forEach((channel, connection) ->
                            channel.eventLoop().execute(() -> connection.closeIfIdle(channel)));
                }
                wasDrained = isDrained;
            }
        }

        private void closeIfIdle(Channel channel) {
            if (unfinishedRequests == 0) {
                channel.close();
            }
        }
    }
}
