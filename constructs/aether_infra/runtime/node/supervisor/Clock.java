package aetherinfra.supervisor;

import module java.base;

/** Measures how long a condition has held. It is not affected by changes of the system's time. */
final class Clock {
    private volatile long since = System.nanoTime();

    static long unixSeconds() {
        return Instant.now().getEpochSecond();
    }

    static void sleep(double seconds) {
        try {
            Thread.sleep((long) (seconds * 1000));
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    void reset() {
        since = System.nanoTime();
    }

    int seconds() {
        return (int) Duration.ofNanos(System.nanoTime() - since).toSeconds();
    }

    /** The seconds since the last call in which the condition did not hold. */
    int secondsWhile(boolean condition) {
        if (!condition) {
            reset();
        }
        return seconds();
    }
}
