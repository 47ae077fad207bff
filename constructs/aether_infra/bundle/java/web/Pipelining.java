package repairs.web;

import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.util.ReferenceCountUtil;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;

/**
 * Holds a request back until the previous response on its connection has been sent, so that responses keep their order. The
 * later handlers therefore see one request at a time.
 */
final class Pipelining extends ChannelDuplexHandler {
    private final Queue<Object> held = new ArrayDeque<>();
    private boolean awaitsResponse;

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (held.isEmpty() && mayPass(message)) {
            pass(context, message);
            return;
        }
        held.add(message);
        // Reading pauses, because `Framing` limits the number of held requests, but not the size of their bodies.
        if (message instanceof HttpContent part && part.content().readableBytes() > 0) {
            context.channel().config().setAutoRead(false);
        }
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
        if (!(message instanceof HttpResponse response) || !Responses.isFinal(response)) {
            context.write(message, written);
            return;
        }
        context.write(message, written).addListener(result -> {
            if (!result.isSuccess() || !HttpUtil.isKeepAlive(response)) {
                context.close();
                return;
            }
            awaitsResponse = false;
            if (!held.isEmpty()) {
                Executor eventLoop = context.executor();
                eventLoop.execute(() -> passHeld(context));
            }
        });
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext context) {
        while (!held.isEmpty()) {
            ReferenceCountUtil.release(held.remove());
        }
    }

    private void passHeld(ChannelHandlerContext context) {
        while (context.channel().isActive() && !held.isEmpty() && mayPass(held.peek())) {
            pass(context, held.remove());
        }
        if (held.isEmpty()) {
            context.channel().config().setAutoRead(true);
        }
    }

    private boolean mayPass(Object message) {
        return !(awaitsResponse && message instanceof HttpRequest);
    }

    private void pass(ChannelHandlerContext context, Object message) {
        awaitsResponse |= message instanceof HttpRequest;
        context.fireChannelRead(message);
    }
}
