package repairs.overload;

import java.util.Queue;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;

/** The virtual threads that work for one request, including those of its promises. */
public final class Tasks {
    private static final ScopedValue<Tasks> CURRENT = ScopedValue.newInstance();

    private final Queue<Thread> threads = new ConcurrentLinkedQueue<>();

    /** Attributes an asynchronous step of a promise to the current request. Aether starts a virtual thread for each step. */
    public static Future<?> submit(ExecutorService executor, Callable<?> step) {
        if (!CURRENT.isBound()) {
            return executor.submit(step);
        }
        var future = new FutureTask<>(step);
        CURRENT.get().start(Thread.ofVirtual(), future);
        return future;
    }

    public void runHere(Runnable handler) {
        ScopedValue.where(CURRENT, this).run(handler);
    }

    /** Runs a handler on a new thread, which inherits no thread-locals, because the caller may be working for another request. */
    public void start(Runnable handler) {
        start(Thread.ofVirtual().inheritInheritableThreadLocals(false), handler);
    }

    public boolean isAnyRunnable() {
        for (Thread thread : threads) {
            Thread.State state = thread.getState();
            if (state == Thread.State.RUNNABLE || state == Thread.State.NEW) {
                return true;
            }
        }
        return false;
    }

    private void start(Thread.Builder builder, Runnable task) {
        Thread thread = builder.unstarted(() -> {
            try {
                runHere(task);
            } finally {
                threads.remove(Thread.currentThread());
            }
        });
        threads.add(thread);
        thread.start();
    }
}
