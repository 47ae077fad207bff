package repairs;

import java.lang.instrument.Instrumentation;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Starts all carrier threads before the node starts, and keeps them alive. Java has no setting for either.
 *
 * <p>Otherwise, a thread that starts a virtual thread may have to start a carrier too, which takes many seconds under
 * overload. Aether's consensus thread starts a virtual thread after a write, and applies no other write meanwhile.
 */
final class Carriers {
    private static final long START_SECONDS = 10;
    /** The pool adds the current time to this value, so Long.MAX_VALUE would overflow. */
    private static final long KEEP_ALIVE_MILLIS = Long.MAX_VALUE / 2;
    /** Under a PID limit, this many threads stay available for the rest of Aether, the applications and the supervisor. */
    private static final int RESERVED_THREADS = 128;
    /** Aether's default number of carriers. */
    private static final int MIN_CARRIERS = 8;

    private final ForkJoinPool pool;
    private final Semaphore finished = new Semaphore(0);
    private final List<Thread> reserve = new ArrayList<>();
    private int count;

    private Carriers(ForkJoinPool pool) {
        this.pool = pool;
    }

    /** Only warns if the JDK has other private fields, or if a PID limit is too low. The other repairs still apply. */
    static void install(Instrumentation jvm, List<String> report) {
        try {
            var pool = (ForkJoinPool) open(jvm, Class.forName("java.lang.VirtualThread"), "DEFAULT_SCHEDULER").get(null);
            new Carriers(pool).start(open(jvm, ForkJoinPool.class, "keepAlive"));
        } catch (ReflectiveOperationException | InterruptedException | RuntimeException error) {
            report.add("carriers: " + error);
        }
    }

    private static Field open(Instrumentation jvm, Class<?> type, String name) throws NoSuchFieldException {
        var opens = Map.of(type.getPackageName(), Set.of(Carriers.class.getModule()));
        jvm.redefineModule(type.getModule(), Set.of(), Map.of(), opens, Set.of(), Map.of());
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    private void start(Field keepAlive) throws IllegalAccessException, InterruptedException {
        long usualKeepAlive = keepAlive.getLong(pool);
        int wanted = pool.getParallelism();
        try {
            keepAlive.setLong(pool, KEEP_ALIVE_MILLIS);
            reserveThreads();
            fill();
        } catch (OutOfMemoryError error) {
            // Idle carriers exit again. The lower maximum keeps later carriers from using up the reserved threads.
            keepAlive.setLong(pool, usualKeepAlive);
            pool.setParallelism(Math.min(wanted, Math.max(count, MIN_CARRIERS)));
            throw new IllegalStateException("only " + count + " of " + wanted + " can start, probably because of a PID limit");
        } finally {
            finished.release(RESERVED_THREADS + wanted);
            for (Thread thread : reserve) {
                thread.join();
            }
        }
    }

    /** A container cannot read the PID limit of its pod, so only an attempt shows how many threads can start. */
    private void reserveThreads() {
        while (reserve.size() < RESERVED_THREADS) {
            reserve.add(Thread.ofPlatform().start(finished::acquireUninterruptibly));
        }
    }

    /** Starts all carriers. Each task blocks its carrier until all have started, so the next task needs a new carrier. */
    private void fill() throws InterruptedException {
        var started = new Semaphore(0);
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        for (; count < pool.getParallelism(); count++) {
            pool.execute(() -> {
                started.release();
                finished.acquireUninterruptibly();
            });
            if (!started.tryAcquire(deadline - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                throw new IllegalStateException("only " + count + " have started in time");
            }
        }
    }
}
