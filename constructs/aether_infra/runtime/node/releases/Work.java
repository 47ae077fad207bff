package aetherinfra.releases;

import java.time.Duration;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Supplier;
import org.pragmatica.aether.artifact.Artifact;
import org.pragmatica.lang.Promise;

/// Counts the requests and calls that each slice is handling, so that a replaced version can finish them.
public final class Work {
    /// A request that has been routed to the old version may still be waiting for a thread.
    private static final Duration QUIET = Duration.ofMillis(200);
    /// The default timeout of a request, after which its client has got status 504.
    private static final Duration LIMIT = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(20);
    private static final Map<Artifact, AtomicInteger> UNFINISHED = new ConcurrentHashMap<>();

    private Work() {}

    public static <T> Promise<T> count(Artifact slice, Supplier<Promise<T>> work) {
        var unfinished = UNFINISHED.computeIfAbsent(slice, _ -> new AtomicInteger());
        unfinished.incrementAndGet();
        Promise<T> result = null;
        try {
            result = work.get();
            return result;
        } finally {
            if (result == null) {
                unfinished.decrementAndGet();
            } else {
                result.withResult(_ -> unfinished.decrementAndGet());
            }
        }
    }

    /// Waits until no replaced slice has work. Any of them can still call the one that is about to stop.
    static void awaitEnd(Artifact stopping) {
        var began = System.nanoTime();
        for (var busyAt = began; System.nanoTime() - busyAt < QUIET.toNanos() && System.nanoTime() - began < LIMIT.toNanos(); ) {
            LockSupport.parkNanos(POLL.toNanos());
            if (UNFINISHED.entrySet().stream().anyMatch(each -> each.getValue().get() > 0 && !Applications.serving().test(each.getKey()))) {
                busyAt = System.nanoTime();
            }
        }
        UNFINISHED.remove(stopping);
    }
}
