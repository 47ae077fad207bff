package repairs;

import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelOutboundInvoker;
import io.netty.channel.ChannelPipeline;
import io.netty.handler.codec.http.HttpMessage;
import java.io.File;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BiConsumer;
import org.pragmatica.aether.node.AetherNode;
import org.pragmatica.http.HttpStatus;
import org.pragmatica.http.server.NettyHttpServer.HttpServerInitializer;
import org.pragmatica.http.server.NettyHttpServer.NettyResponseWriter;
import org.pragmatica.http.server.RequestContext;
import org.pragmatica.http.server.ResponseWriter;
import org.pragmatica.lang.Promise;

/**
 * Moves clients to other nodes before this node stops serving. drain-node.sh describes the files `draining` and `drained`.
 *
 * <p>Aether never closes a connection, and stops its slices seconds before it closes its application port.
 */
public final class Drain {
    private static final String DIRECTORY = System.getProperty("aether-infra.drain", "/tmp");
    private static final String NODE_PORT_CHECK = "/health/";
    private static final long POLL_NANOS = 200_000_000;
    /** How long a stop waits for unfinished requests. The supervisor always leaves more time between SIGTERM and SIGKILL. */
    private static final long LAST_REQUESTS_NANOS = 5_000_000_000L;

    /** The number of unfinished requests on each connection to the application port. Only its event loop changes a count. */
    private static final Map<Channel, Integer> REQUESTS = new ConcurrentHashMap<>();
    private static volatile Channel listener;
    private static volatile boolean isDraining;
    private static volatile boolean isStopping;

    static {
        Thread.ofPlatform().daemon().name("drain").start(Drain::followSupervisor);
    }

    public static ChannelPipeline open(Channel connection, HttpServerInitializer server) {
        if (server.config.name().equals("app-http")) {
            listener = connection.parent();
            REQUESTS.put(connection, 0);
            connection.closeFuture().addListener(_ -> REQUESTS.remove(connection));
        }
        return connection.pipeline();
    }

    public static void receive(BiConsumer<Object, Object> handler, Object request, Object writer) {
        boolean isTracked = count(((NettyResponseWriter) writer).ctx.channel(), 1) != null;
        if (isTracked && isDraining && ((RequestContext) request).path().equals(NODE_PORT_CHECK)) {
            ((ResponseWriter) writer).error(HttpStatus.SERVICE_UNAVAILABLE, "The node is draining");
        } else {
            handler.accept(request, writer);
        }
    }

    /** Sends a response. During a drain or a stop, the connection then closes unless another of its requests is running. */
    public static ChannelFuture respond(ChannelHandlerContext context, Object response) {
        Channel connection = context.channel();
        boolean isLast = (isDraining || isStopping) && REQUESTS.getOrDefault(connection, 0) == 1;
        if (isLast) {
            ((HttpMessage) response).headers().set("connection", "close");
        }
        return ((ChannelOutboundInvoker) context).writeAndFlush(response).addListener(_ -> {
            count(connection, -1);
            if (isLast) {
                close(connection);
            }
        });
    }

    public static Promise<?> stop(AetherNode node) {
        isStopping = true;
        if (listener != null) {
            close(listener);
        }
        long start = System.nanoTime();
        while (!REQUESTS.isEmpty() && System.nanoTime() - start < LAST_REQUESTS_NANOS) {
            closeIdleConnections();
            LockSupport.parkNanos(POLL_NANOS);
        }
        return node.stop();
    }

    /** Polls the supervisor's files. Idle connections are closed only once per drain, because a request may be in transit. */
    private static void followSupervisor() {
        boolean wasDrained = false;
        while (true) {
            isDraining = new File(DIRECTORY, "draining").exists();
            boolean isDrained = new File(DIRECTORY, "drained").exists();
            if (isDrained && !wasDrained) {
                closeIdleConnections();
            }
            wasDrained = isDrained;
            LockSupport.parkNanos(POLL_NANOS);
        }
    }

    private static void closeIdleConnections() {
        for (Channel connection : REQUESTS.keySet()) {
            Executor eventLoop = connection.eventLoop();
            eventLoop.execute(() -> {
                if (REQUESTS.remove(connection, 0)) {
                    close(connection);
                }
            });
        }
    }

    private static Integer count(Channel connection, int change) {
        return REQUESTS.computeIfPresent(connection, (_, unfinished) -> unfinished + change);
    }

    private static void close(ChannelOutboundInvoker channel) {
        channel.close();
    }
}
