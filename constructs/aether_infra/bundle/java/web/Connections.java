package repairs.web;

import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPipeline;
import io.netty.channel.ChannelPromise;
import io.netty.channel.socket.SocketChannel;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.FullHttpRequest;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.TooLongHttpHeaderException;
import io.netty.handler.codec.http.TooLongHttpLineException;
import java.io.File;
import java.net.SocketException;
import java.nio.file.Path;
import org.pragmatica.http.HttpMethod;
import org.pragmatica.http.server.NettyHttpServer.HttpServerInitializer;

/** Adds handlers to the connections of the application port and of the management API. */
public final class Connections {
    /** The directory of the files that the node shares with its supervisor. */
    static final Path SUPERVISOR_FILES = Path.of(System.getProperty("aether-infra.drain", "/tmp"));
    private static final int LIMIT = Integer.getInteger("aether-infra.max-concurrent-requests", 0);

    public static void open(HttpServerInitializer server, SocketChannel connection) {
        server.initChannel(connection);
        ChannelPipeline pipeline = connection.pipeline();
        Framing framing = Framing.install(pipeline);
        ChannelHandlerContext aggregator = pipeline.context(HttpObjectAggregator.class);
        pipeline.addAfter(aggregator.name(), "screening", new Screening());
        if (!server.config.name().equals("app-http")) {
            return;
        }
        // Each handler sees the responses of the later handlers, including the aggregator's rejection of a large body.
        pipeline.addBefore(aggregator.name(), "pipelining", new Pipelining());
        if (Cors.isEnabled()) {
            pipeline.addBefore(aggregator.name(), "cors", new CorsHeaders());
        }
        pipeline.addBefore(aggregator.name(), "counts", new RequestCounts());
        if (Deadlines.TIMEOUT_SECONDS > 0) {
            pipeline.addFirst("idle", new Deadlines.Idle());
            pipeline.addBefore(aggregator.name(), "deadlines", new Deadlines(framing));
        }
        if (LIMIT > 0) {
            pipeline.addBefore(aggregator.name(), "uploads", new Uploads((HttpObjectAggregator) aggregator.handler(), LIMIT));
            pipeline.addAfter("screening", "availability", new Availability());
        }
    }

    /** Responds with 503 while the node lacks its routes, where Aether would send 404. limit-requests.sh creates the file. */
    private static final class Availability extends ChannelInboundHandlerAdapter {
        private static final File REJECTING = SUPERVISOR_FILES.resolve("rejecting").toFile();

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (message instanceof FullHttpRequest request && REJECTING.exists()) {
                request.release();
                context.writeAndFlush(Responses.createUnavailable());
            } else {
                context.fireChannelRead(message);
            }
        }
    }

    private static final class CorsHeaders extends ChannelDuplexHandler {
        private String origin;

        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (message instanceof HttpRequest request) {
                origin = request.headers().get("Origin");
            }
            context.fireChannelRead(message);
        }

        @Override
        public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
            if (message instanceof HttpResponse response) {
                Cors.addHeaders(origin, response.headers());
            }
            context.write(message, written);
        }
    }

    /** Rejects what Aether would misread. `Framing` then closes the connection, since Netty discards all input after an error. */
    private static final class Screening extends ChannelInboundHandlerAdapter {
        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (message instanceof FullHttpRequest request) {
                if (findFault(request) instanceof HttpResponseStatus status) {
                    request.release();
                    reject(context, status);
                    return;
                }
                keepEncodedSlashes(request);
            }
            context.fireChannelRead(message);
        }

        /** Closes a reset connection silently. Aether logs a stack trace for each, which adds load when clients give up. */
        @Override
        public void exceptionCaught(ChannelHandlerContext context, Throwable error) {
            if (error instanceof SocketException) {
                context.close();
            } else {
                context.fireExceptionCaught(error);
            }
        }

        private static HttpResponseStatus findFault(HttpRequest request) {
            Throwable error = request.decoderResult().cause();
            if (error instanceof TooLongHttpHeaderException) {
                return HttpResponseStatus.REQUEST_HEADER_FIELDS_TOO_LARGE;
            }
            if (error instanceof TooLongHttpLineException) {
                return HttpResponseStatus.REQUEST_URI_TOO_LONG;
            }
            if (error != null || !RequestPath.isDecodable(request.uri())) {
                return HttpResponseStatus.BAD_REQUEST;
            }
            // Aether would treat an unknown method as GET.
            return HttpMethod.httpMethod(request.method().name()).isFailure() ? HttpResponseStatus.METHOD_NOT_ALLOWED : null;
        }

        private static void reject(ChannelHandlerContext context, HttpResponseStatus status) {
            var response = new DefaultFullHttpResponse(HttpVersion.HTTP_1_1, status);
            response.headers().set("Content-Length", "0").set("Connection", "close");
            context.writeAndFlush(response);
        }

        private static void keepEncodedSlashes(HttpRequest request) {
            request.headers().remove(RequestPath.HEADER);
            String uri = request.uri();
            String path = uri.indexOf('?') < 0 ? uri : uri.substring(0, uri.indexOf('?'));
            if (path.contains("%2F") || path.contains("%2f")) {
                request.headers().set(RequestPath.HEADER, path);
            }
        }
    }
}
