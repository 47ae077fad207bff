package repairs.service;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.util.function.Consumer;
import javax.net.ssl.SSLHandshakeException;

/**
 * Starts TLS on a new connection. The driver's handlers become active only afterwards, so they send nothing earlier.
 *
 * <p>Source: "SSL Session Encryption" in the chapter on the protocol in PostgreSQL's manual.
 */
final class TlsNegotiation extends ChannelInboundHandlerAdapter {
    private static final int SSL_REQUEST = 80877103;

    private final Tls tls;
    private final InetSocketAddress server;
    private final Consumer<String> reject;
    private boolean hasAnswer;

    /** @param reject closes the connection after an error that a retry would not fix */
    TlsNegotiation(Tls tls, InetSocketAddress server, Consumer<String> reject) {
        this.tls = tls;
        this.server = server;
        this.reject = reject;
    }

    @Override
    public void channelActive(ChannelHandlerContext context) {
        context.writeAndFlush(Unpooled.wrappedBuffer(ByteBuffer.allocate(8).putInt(8).putInt(SSL_REQUEST).array()));
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (hasAnswer) {
            context.fireChannelRead(message);
            return;
        }
        hasAnswer = true;
        var bytes = (ByteBuf) message;
        // The response must be one byte. Any further bytes are unencrypted, so an attacker could have injected them.
        int answer = bytes.readableBytes() == 1 ? bytes.readByte() : 0;
        bytes.release();
        if (answer == 'S') {
            var handler = new SslHandler(tls.createEngine(server.getHostString(), server.getPort()));
            handler.setHandshakeTimeoutMillis(0); // The whole login has a timeout.
            context.pipeline().addFirst("tls", handler);
        } else if (answer != 'N') {
            context.fireExceptionCaught(new IllegalStateException("the response to the request for TLS is not PostgreSQL's"));
        } else if (tls.isOptional()) {
            context.fireChannelActive();
        } else {
            reject.accept("the server does not offer TLS. Enable it there, or put sslmode=disable into the URL to connect in plain text");
        }
    }

    @Override
    public void userEventTriggered(ChannelHandlerContext context, Object event) {
        if (event instanceof SslHandshakeCompletionEvent handshake) {
            if (handshake.isSuccess()) {
                context.fireChannelActive();
            } else if (handshake.cause() instanceof SSLHandshakeException error) {
                reject.accept("TLS with sslmode=" + tls.mode() + " failed: " + error.getMessage());
            }
        }
    }
}
