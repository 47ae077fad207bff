package aetherinfra.overload;

import static java.nio.charset.StandardCharsets.US_ASCII;

import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPromise;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import java.util.concurrent.atomic.LongAdder;
import java.util.concurrent.locks.LockSupport;

/// Counts the responses of the application port for the supervisor's `Requests`.
///
/// The counts go to a file, because the management API may not respond while the node sheds load.
final class RequestCounts extends ChannelDuplexHandler {
    /// Marks a rejection, which is not counted as an error. Clients never see this header.
    static final String SHED_HEADER = "X-Aether-Infra-Shed";
    private static final Path FILE = Settings.SUPERVISOR_FILES.resolve("request-counts");
    private static final long INTERVAL_NANOS = 1_000_000_000;
    private static final List<String> HEALTH_CHECKS = List.of("/health", "/health/");
    private static final int SERVER_ERROR = 500;
    private static final LongAdder RESPONSES = new LongAdder();
    private static final LongAdder ERRORS = new LongAdder();
    private static final LongAdder SHED = new LongAdder();

    private boolean isHealthCheck;

    static {
        if (Files.exists(FILE)) {
            Thread.ofPlatform().daemon().name("request-counts").start(RequestCounts::publish);
        }
    }

    @Override
    public void channelRead(ChannelHandlerContext context, Object message) {
        if (message instanceof HttpRequest request) {
            isHealthCheck = HEALTH_CHECKS.contains(request.uri());
        }
        context.fireChannelRead(message);
    }

    @Override
    public void write(ChannelHandlerContext context, Object message, ChannelPromise written) {
        if (message instanceof HttpResponse response && Responses.isFinal(response)) {
            boolean hasFailed = response.status().code() >= SERVER_ERROR;
            boolean isShed = hasFailed && response.headers().contains(SHED_HEADER);
            if (isShed) {
                response.headers().remove(SHED_HEADER);
            }
            if (!isHealthCheck) {
                count(hasFailed, isShed);
            }
            isHealthCheck = false;
        }
        context.write(message, written);
    }

    private static void count(boolean hasFailed, boolean isShed) {
        RESPONSES.increment();
        if (isShed) {
            SHED.increment();
        } else if (hasFailed) {
            ERRORS.increment();
        }
    }

    /// Writes the counts every second. The line never gets shorter, so it is overwritten in place, even while /tmp is full.
    private static void publish() {
        while (true) {
            String line = RESPONSES.sum() + " " + ERRORS.sum() + " " + SHED.sum() + "\n";
            try {
                Files.write(FILE, line.getBytes(US_ASCII), StandardOpenOption.WRITE);
            } catch (IOException _) {
                // The node may have run out of file descriptors. The next round tries again.
            }
            LockSupport.parkNanos(INTERVAL_NANOS);
        }
    }
}
