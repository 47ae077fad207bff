package aetherinfra.overload;

import aetherinfra.repairs.Linker;
import java.io.File;
import java.io.FileInputStream;
import java.io.IOException;
import java.lang.reflect.Constructor;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Executor;
import java.util.concurrent.ForkJoinPool;

/// Runs the requests' virtual threads on carrier threads of their own.
///
/// Aether's timers and failure detector run on virtual threads, which Java never preempts. Behind computing requests, they
/// would wait until the peers drop the node. Java 25 has no public way to choose a virtual thread's scheduler, but every
/// virtual thread inherits the scheduler of its creator, and so do the steps of a handler's promises.
final class Carriers implements Admission.Host {
    private static final File THREADS = new File("/proc/self/task");
    /// The state follows the thread's id and its name of at most 15 bytes: see proc_pid_stat(5).
    private static final int START_OF_STAT = 32;
    /// Several routes can be flooded before the others wait for a carrier.
    private static final int CARRIERS_PER_BUSY_THREAD = 8;
    /// Several of Aether's timers fire together, so a shorter queue is normal.
    private static final int LONG_QUEUE = 4;

    private final int processors = Runtime.getRuntime().availableProcessors();
    private final int usualCarriers = Math.min(CARRIERS_PER_BUSY_THREAD * busyThreads(), Admission.MAX_CARRIERS);
    private final ForkJoinPool pool = new ForkJoinPool(usualCarriers, ForkJoinPool.defaultForkJoinWorkerThreadFactory, null, true);
    private final ForkJoinPool aethersPool;
    private final Constructor<?> builder;

    /// The package `java.lang` must be open.
    Carriers() {
        try {
            var scheduler = Linker.privateClass("java.lang.VirtualThread").getDeclaredField("DEFAULT_SCHEDULER");
            scheduler.setAccessible(true);
            aethersPool = (ForkJoinPool) scheduler.get(null);
            builder = Linker.privateClass("java.lang.ThreadBuilders$VirtualThreadBuilder").getDeclaredConstructor(Executor.class);
            builder.setAccessible(true);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException("the repairs need Java 25: " + error, error);
        }
    }

    /// Runs a handler on a new thread, which inherits no thread-locals, because the caller may be working for another request.
    void start(Activity activity, Runnable handler) {
        Executor scheduler = step -> {
            activity.resume();
            pool.execute(() -> {
                try {
                    step.run(); // This returns when the virtual thread blocks or ends.
                } finally {
                    activity.pause();
                }
            });
        };
        try {
            ((Thread.Builder) builder.newInstance(scheduler)).inheritInheritableThreadLocals(false).start(handler);
        } catch (ReflectiveOperationException error) {
            throw new IllegalStateException(error);
        }
    }

    @Override
    public int busyThreads() {
        return Math.min(2 * processors + 2, Admission.MAX_CARRIERS);
    }

    /// Also adds carriers while the present ones block in native code.
    @Override
    public boolean checkCpu() {
        boolean isBusy = lacksCpuTime();
        pool.setParallelism(isBusy ? usualCarriers : Math.min(2 * pool.getParallelism(), Admission.MAX_CARRIERS));
        return isBusy;
    }

    /// A promise that a platform thread has resolved, such as an HTTP client's, continues on Aether's carriers.
    @Override
    public boolean isAetherBehind() {
        return aethersPool.getQueuedSubmissionCount() + aethersPool.getQueuedTaskCount() > LONG_QUEUE;
    }

    /// Counts the runnable threads, including the caller. Utilization would mislead, as a container may get less than its limit.
    private boolean lacksCpuTime() {
        File[] threads = THREADS.listFiles();
        if (threads == null) {
            return true; // A flood of connections has used up the file descriptors, or this is not Linux.
        }
        int missing = processors + 3;
        for (int i = 0; i < threads.length && missing > 0; i++) {
            missing -= isRunnable(threads[i]) ? 1 : 0;
        }
        return missing == 0;
    }

    private static boolean isRunnable(File thread) {
        try (var stat = new FileInputStream(new File(thread, "stat"))) {
            return new String(stat.readNBytes(START_OF_STAT), StandardCharsets.ISO_8859_1).contains(") R ");
        } catch (IOException _) {
            return false; // The thread has ended.
        }
    }
}
