package repairs.overload;

import java.util.concurrent.Executor;

/**
 * Tells whether an event loop has the time to run a handler on its own thread, as Aether always does.
 *
 * <p>In each iteration (a turn), a loop reads all requests that have arrived. If their handlers are slow, later requests and
 * health checks wait unnoticed in the sockets, and the next turn takes even longer.
 */
public final class EventLoopTurn {
    private static final ThreadLocal<EventLoopTurn> CURRENT = ThreadLocal.withInitial(EventLoopTurn::new);

    private boolean hasBegun;
    private long begunAt;

    /** The caller must be on the loop's thread. */
    public static boolean isLong(Executor loop) {
        EventLoopTurn turn = CURRENT.get();
        long now = System.nanoTime();
        if (!turn.hasBegun) {
            turn.hasBegun = true;
            turn.begunAt = now;
            // A loop runs its tasks after it has read from its sockets.
            loop.execute(() -> turn.hasBegun = false);
        }
        return now - turn.begunAt > Admission.SHORT_WAIT;
    }
}
