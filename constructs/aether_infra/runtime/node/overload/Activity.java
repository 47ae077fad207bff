package aetherinfra.overload;

import java.util.concurrent.atomic.AtomicInteger;

/// Counts a request as computing while one of its threads is runnable. The scheduler calls this, so it must take no lock.
final class Activity {
    /// Keeps the count negative, so that the background jobs of a finished request no longer hold back its route.
    private static final int FINISHED = Integer.MIN_VALUE / 2;

    private final AtomicInteger runnableThreads = new AtomicInteger();
    private final AtomicInteger computingRequests;

    Activity(AtomicInteger computingRequests) {
        this.computingRequests = computingRequests;
    }

    void resume() {
        if (runnableThreads.incrementAndGet() == 1) {
            computingRequests.incrementAndGet();
        }
    }

    void pause() {
        if (runnableThreads.decrementAndGet() == 0) {
            computingRequests.decrementAndGet();
        }
    }

    void finish() {
        if (runnableThreads.getAndAdd(FINISHED) > 0) {
            computingRequests.decrementAndGet();
        }
    }
}
