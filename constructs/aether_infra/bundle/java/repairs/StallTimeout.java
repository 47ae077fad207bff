package repairs;

import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.timeout.WriteTimeoutHandler;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;

/**
 * Closes a connection that makes no progress, but not a connection that is busy transferring a JAR.
 *
 * <p>Aether closes a connection permanently once any message has waited for 10 s. A timeout that suffices for every JAR
 * would keep the connection to a dead peer open for too long. All methods run on the connection's event loop.
 */
public final class StallTimeout extends WriteTimeoutHandler {
    /** About as long as the failure detector takes to drop a dead peer. */
    private static final long STALL_SECONDS = 20;
    /** Limits the queue for a peer that never catches up. The value is twice the timeout of a JAR's transfer. */
    private static final long MAX_WAIT_SECONDS = 120;

    private final Queue<Long> waitingSince = new ArrayDeque<>();
    private long lastProgress = System.nanoTime();

    public StallTimeout(long replacedTimeout, TimeUnit unit) {
        super(STALL_SECONDS, TimeUnit.SECONDS);
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) throws Exception {
        waitingSince.add(System.nanoTime());
        super.write(context, message, written.unvoid().addListener(_ -> {
            waitingSince.remove();
            lastProgress = System.nanoTime();
        }));
    }

    /** Netty calls this once for each message that has waited for STALL_SECONDS. */
    @Override
    protected void writeTimedOut(ChannelHandlerContext context) throws Exception {
        if (secondsSince(lastProgress) >= STALL_SECONDS || secondsSince(waitingSince.element()) >= MAX_WAIT_SECONDS) {
            super.writeTimedOut(context);
        }
    }

    private static long secondsSince(long nanos) {
        return TimeUnit.NANOSECONDS.toSeconds(System.nanoTime() - nanos);
    }
}
