package repairs;

import java.lang.instrument.Instrumentation;
import java.lang.reflect.Field;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Starts the carrier threads before the node, and keeps them. Java has no setting for either.
 *
 * <p>Otherwise, whoever starts a virtual thread may have to start a carrier too, which takes many seconds under
 * overload. Aether's consensus thread starts a virtual thread after a write, and applies no other write meanwhile.
 */
final class Carriers {
    private static final long START_SECONDS = 10;
    /** The pool adds the current time to this. */
    private static final long KEEP_ALIVE_MILLIS = Long.MAX_VALUE / 2;

    /** A JDK with other private fields costs only this repair. */
    static void install(Instrumentation jvm) {
        try {
            var pool = (ForkJoinPool) open(jvm, Class.forName("java.lang.VirtualThread"), "DEFAULT_SCHEDULER").get(null);
            open(jvm, ForkJoinPool.class, "keepAlive").setLong(pool, KEEP_ALIVE_MILLIS);
            fill(pool);
        } catch (ReflectiveOperationException | InterruptedException | RuntimeException error) {
            System.err.println("WARNING: carrier threads start on demand, so overload can delay writes: " + error);
        }
    }

    private static Field open(Instrumentation jvm, Class<?> type, String name) throws NoSuchFieldException {
        var opens = Map.of(type.getPackageName(), Set.of(Carriers.class.getModule()));
        jvm.redefineModule(type.getModule(), Set.of(), Map.of(), opens, Set.of(), Map.of());
        Field field = type.getDeclaredField(name);
        field.setAccessible(true);
        return field;
    }

    /** Each task occupies its carrier until the end, so the next task needs a new one. */
    private static void fill(ForkJoinPool pool) throws InterruptedException {
        var started = new Semaphore(0);
        var finished = new Semaphore(0);
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        try {
            for (int count = 0; count < pool.getParallelism(); count++) {
                pool.execute(() -> {
                    started.release();
                    finished.acquireUninterruptibly();
                });
                if (!started.tryAcquire(deadline - System.nanoTime(), TimeUnit.NANOSECONDS)) {
                    throw new IllegalStateException("only " + count + " have started in time");
                }
            }
        } finally {
            finished.release(pool.getParallelism());
        }
    }
}
