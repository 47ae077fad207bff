package aetherinfra.overload;

import static java.util.concurrent.TimeUnit.SECONDS;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.handler.timeout.IdleStateHandler;
import io.netty.util.ByteProcessor;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;

/// Responds with 408 if a request arrives too slowly, and with 504 if its response does not begin in time.
final class Deadlines extends ChannelDuplexHandler {
    /// The load balancer must close an idle connection before the node does. Google Cloud's keeps it open for ten minutes.
    private static final int IDLE_MARGIN_SECONDS = Integer.getInteger("aether-infra.idle-margin-seconds", 600);
    /// The timeout restarts after this many bytes of a body, so a large upload may take longer than the timeout.
    private static final int PART_BYTES = 16 * 1024;

    private Future<?> timer;
    /// Whether the current request has its response. Netty responds to an oversized body while the body is still arriving.
    private boolean hasResponse = true;
    private boolean isWithinBody;
    private int partBytes;

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (message instanceof HttpRequest) {
            hasResponse = false;
            isWithinBody = true;
            partBytes = 0;
            restartTimer(context, HttpResponseStatus.REQUEST_TIMEOUT);
        }
        if (message instanceof LastHttpContent) {
            isWithinBody = false;
            stopTimer();
            if (!hasResponse) {
                restartTimer(context, HttpResponseStatus.GATEWAY_TIMEOUT);
            }
        } else if (message instanceof HttpContent part && (partBytes += part.content().readableBytes()) >= PART_BYTES) {
            partBytes = 0;
            restartTimer(context, HttpResponseStatus.REQUEST_TIMEOUT);
        }
        context.fireChannelRead(message);
    }

    @Override
    public void handlerAdded(ChannelHandlerContext context) {
        var decoder = context.pipeline().context(HttpServerCodec.class);
        context.pipeline().addBefore(decoder.name(), "header-deadline", new HeaderDeadline(context));
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
        if (message instanceof HttpResponse response && Responses.isFinal(response)) {
            hasResponse = true;
            stopTimer();
        }
        context.write(message, written);
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext context) {
        stopTimer();
    }

    private void restartTimer(ChannelHandlerContext context, HttpResponseStatus status) {
        stopTimer();
        ScheduledExecutorService eventLoop = context.executor();
        Runnable expire = () -> {
            if (hasResponse) {
                context.close();
            } else {
                Responses.sendAndClose(context, Responses.createProblem(status));
            }
        };
        timer = eventLoop.schedule(expire, Settings.TIMEOUT_SECONDS, SECONDS);
    }

    private void stopTimer() {
        if (timer != null) {
            timer.cancel(false);
            timer = null;
        }
    }

    /// Starts the timer at a request's first byte, because the decoder passes on nothing until it has all headers.
    final class HeaderDeadline extends ChannelInboundHandlerAdapter {
        private final ChannelHandlerContext deadlines;

        HeaderDeadline(ChannelHandlerContext deadlines) {
            this.deadlines = deadlines;
        }

        /// Some clients send an empty line after a body, which does not begin a request.
        @Override
        public void channelRead(ChannelHandlerContext context, Object message) {
            if (timer == null && message instanceof ByteBuf bytes && bytes.forEachByte(ByteProcessor.FIND_NON_CRLF) >= 0) {
                hasResponse = isWithinBody;
                restartTimer(deadlines, HttpResponseStatus.REQUEST_TIMEOUT);
            }
            context.fireChannelRead(message);
        }
    }

    /// Closes a connection that is idle, or whose client has stopped reading.
    static final class Idle extends IdleStateHandler {
        Idle() {
            super(true, 0, 0, Settings.TIMEOUT_SECONDS + IDLE_MARGIN_SECONDS, SECONDS);
        }

        /// Ignores the first event while output is pending, because Netty sends it even if a download is making progress.
        @Override
        public void channelIdle(ChannelHandlerContext context, IdleStateEvent event) {
            if (context.channel().isWritable() || !event.isFirst()) {
                context.close();
            }
        }
    }
}
