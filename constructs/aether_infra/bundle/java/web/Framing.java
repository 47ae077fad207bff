package repairs.web;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPipeline;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.ByteToMessageDecoder;
import io.netty.handler.codec.http.HttpHeaders;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.util.ReferenceCountUtil;
import java.util.List;

/**
 * Prevents request smuggling: closes the connection after a request whose length a proxy could have read differently, so
 * that the remaining bytes never run as another request. Netty remains the only parser.
 */
final class Framing extends ChannelDuplexHandler {
    /**
     * With these headers, Content-Length does not decide where Netty expects the next request. Netty reads the body after a
     * rejected `Expect` as a request, and assumes a body of 8 bytes for the handshake of an obsolete WebSocket draft.
     */
    private static final List<String> AMBIGUOUS_HEADERS = List.of("Transfer-Encoding", "Expect", "Sec-WebSocket-Key1");
    /** Netty 4.2.9 has no limit, so a client that reads no response can fill the heap (GHSA-pvjx-v7vp-62vq). */
    private static final int MAX_PIPELINED = 128;

    private final ByteToMessageDecoder decoder;
    /** The number of requests that were passed on, and have no response yet. */
    private int unanswered;
    /** The number of requests, including discarded ones, whose response has not been sent completely. */
    private int pipelined;
    private boolean isBetweenRequests = true;
    private boolean isWithinBody;
    private boolean hasSkippedByte;
    /** Whether the last request that may run on this connection has begun to arrive. */
    private boolean isEnding;
    /** Whether a request after that last request has begun to arrive. All further input is discarded. */
    private boolean isDiscarding;

    private Framing(HttpServerCodec codec) {
        decoder = (ByteToMessageDecoder) codec.inboundHandler();
    }

    /** Adds the handler directly after the codec, because the aggregator removes some of the ambiguous headers. */
    static Framing install(ChannelPipeline pipeline) {
        ChannelHandlerContext codec = pipeline.context(HttpServerCodec.class);
        var framing = new Framing((HttpServerCodec) codec.handler());
        pipeline.addBefore(codec.name(), "first-byte", new ChannelInboundHandlerAdapter() {
            @Override
            public void channelRead(ChannelHandlerContext context, Object message) {
                if (message instanceof ByteBuf bytes) {
                    framing.checkFirstByte(bytes);
                }
                context.fireChannelRead(message);
            }
        });
        pipeline.addAfter(codec.name(), "framing", framing);
        return framing;
    }

    /** Whether a request has begun, but the decoder still lacks some of its headers. */
    boolean isWithinHeaders() {
        return !isBetweenRequests && !isWithinBody;
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (message instanceof HttpRequest request) {
            if (++pipelined > MAX_PIPELINED) {
                isEnding = true;
                context.close();
            }
            isWithinBody = true;
            isDiscarding = isEnding;
            isEnding |= hasSkippedByte || mustBeLast(request);
            unanswered += isDiscarding ? 0 : 1;
        }
        if (isDiscarding) {
            ReferenceCountUtil.release(message);
            return;
        }
        if (message instanceof LastHttpContent) {
            isWithinBody = false;
            isBetweenRequests = true;
            checkFirstByte(decoder.internalBuffer());
        }
        context.fireChannelRead(message);
    }

    /** A client that has pipelined requests gets all of their responses before the connection closes. */
    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
        if (!(message instanceof HttpResponse response) || !Responses.isFinal(response)) {
            context.write(message, written);
            return;
        }
        isEnding |= !HttpUtil.isKeepAlive(response);
        boolean isLast = --unanswered <= 0 && isEnding;
        if (isLast) {
            response.headers().set("Connection", "close");
        }
        context.write(message, written).addListener(_ -> {
            pipelined--;
            if (isLast) {
                context.close();
            }
        });
    }

    private static boolean mustBeLast(HttpRequest request) {
        HttpHeaders headers = request.headers();
        for (String name : AMBIGUOUS_HEADERS) {
            if (headers.contains(name)) {
                return true;
            }
        }
        return request.decoderResult().cause() != null
            || !request.protocolVersion().equals(HttpVersion.HTTP_1_1)
            || !HttpUtil.isKeepAlive(request);
    }

    /** Detects spaces and control characters before a request, which Netty 4.2.9 skips silently. HTTP allows only empty lines. */
    private void checkFirstByte(ByteBuf bytes) {
        for (int at = bytes.readerIndex(); isBetweenRequests && at < bytes.writerIndex(); at++) {
            byte first = bytes.getByte(at);
            if (first != '\r' && first != '\n') {
                isBetweenRequests = false;
                hasSkippedByte = first < '!' || first > '~';
            }
        }
    }
}
