package aetherinfra.overload;

import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.http.HttpContent;
import io.netty.handler.codec.http.HttpObjectAggregator;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.LastHttpContent;
import io.netty.util.ReferenceCountUtil;
import java.util.concurrent.atomic.AtomicLong;

/// Limits the memory of the bodies that are still arriving. They do not count towards `max_concurrent_requests`, because
/// a few slow clients could then block all others.
final class Uploads extends ChannelDuplexHandler {
    /// A body of up to this size is never rejected.
    private static final int SMALL_BYTES = 16 * 1024;
    private static final AtomicLong TOTAL_BYTES = new AtomicLong();

    private final HttpObjectAggregator aggregator;
    private final long maxTotalBytes;
    private long receivedBytes;
    /// This connection's share of the total.
    private long countedBytes;
    /// Whether the aggregator is collecting a body. This is false once Netty has rejected the body as oversized.
    private boolean isBuffering;
    private boolean isShedding;

    /// All unfinished uploads together may use as much memory as `max_concurrent_requests` bodies of the maximum size.
    Uploads(HttpObjectAggregator aggregator) {
        this.aggregator = aggregator;
        maxTotalBytes = (long) Settings.MAX_CONCURRENT_REQUESTS * aggregator.maxContentLength();
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (message instanceof HttpRequest) {
            receivedBytes = 0;
            isBuffering = true;
        }
        if (message instanceof LastHttpContent) {
            stopCounting();
        } else if (isBuffering && message instanceof HttpContent part && !admit(part.content().readableBytes())) {
            stopCounting();
            isShedding = true;
            context.pipeline().remove(aggregator); // This frees what has arrived.
        }
        if (!isShedding) {
            context.fireChannelRead(message);
            return;
        }
        ReferenceCountUtil.release(message);
        // The response waits for the end of the body, because a client that is still sending would only see a TCP reset.
        if (message instanceof LastHttpContent) {
            HttpResponse response = Responses.createUnavailable();
            response.headers().set(RequestCounts.SHED_HEADER, "1");
            Responses.sendAndClose(context, response);
        }
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
        if (message instanceof HttpResponse response && Responses.isFinal(response)) {
            stopCounting();
        }
        context.write(message, written);
    }

    @Override
    public void handlerRemoved(ChannelHandlerContext context) {
        stopCounting();
    }

    private boolean admit(int bytes) {
        receivedBytes += bytes;
        if (receivedBytes <= SMALL_BYTES) {
            return true;
        }
        countedBytes += bytes;
        return TOTAL_BYTES.addAndGet(bytes) <= maxTotalBytes;
    }

    private void stopCounting() {
        if (countedBytes > 0) {
            TOTAL_BYTES.addAndGet(-countedBytes);
        }
        countedBytes = 0;
        isBuffering = false;
    }
}
