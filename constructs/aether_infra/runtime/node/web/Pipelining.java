package aetherinfra.web;

import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.util.ReferenceCountUtil;
import java.util.ArrayDeque;
import java.util.List;
import java.util.Queue;

/// Holds a request back until the previous response on its connection has been sent, so that later handlers see one at a time.
///
/// The connection closes after a request whose length a proxy could have read differently. The remaining bytes therefore
/// never run as another request, and Netty remains the only parser.
final class Pipelining extends ChannelDuplexHandler {
    /// With these headers, Content-Length does not decide where Netty expects the next request. Netty reads the body after a
    /// rejected `Expect` as a request, and assumes a body of 8 bytes for the handshake of an obsolete WebSocket draft.
    private static final List<String> AMBIGUOUS_HEADERS = List.of("Transfer-Encoding", "Expect", "Sec-WebSocket-Key1");
    private static final int CONTINUE = 100;

    private final Queue<Object> held = new ArrayDeque<>();
    private boolean awaitsResponse;
    private boolean isLastRequest;

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (held.isEmpty() && mayPass(message)) {
            pass(context, message);
            return;
        }
        held.add(message);
        // Reading pauses, because Netty limits the number of held requests, but not the size of their bodies.
        if (message instanceof HttpContent part && part.content().readableBytes() > 0) {
            context.channel().config().setAutoRead(false);
        }
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
        if (!(message instanceof HttpResponse response) || response.status().code() == CONTINUE) {
            context.write(message, written);
            return;
        }
        if (isLastRequest) {
            response.headers().set("Connection", "close");
        }
        var staysOpen = HttpUtil.isKeepAlive(response);
        context.write(message, written).addListener(result -> {
            if (result.isSuccess() && staysOpen) {
                resume(context);
            } else {
                context.close();
            }
        });
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext context) {
        while (!held.isEmpty()) {
            ReferenceCountUtil.release(held.remove());
        }
    }

    /// The next request waits until the other handlers have finished with the response.
    private void resume(ChannelHandlerContext context) {
        awaitsResponse = false;
        if (!held.isEmpty()) {
            context.channel().eventLoop().execute(() -> passHeld(context));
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
        if (message instanceof HttpRequest request) {
            awaitsResponse = true;
            isLastRequest = !request.protocolVersion().equals(HttpVersion.HTTP_1_1)
                    || !HttpUtil.isKeepAlive(request)
                    || AMBIGUOUS_HEADERS.stream().anyMatch(name -> request.headers().contains(name));
        }
        context.fireChannelRead(message);
    }
}
