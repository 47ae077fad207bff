package repairs.overload;

import java.util.concurrent.Executor;

/**
 * Tells whether an event loop can afford to run a handler itself, as Aether does.
 *
 * <p>In each turn, a loop reads all requests that have arrived. If their handlers are slow, the next requests queue
 * unseen in the sockets, together with the health checks, and the next turn is longer still.
 */
public final class EventLoopTurn {
    private static final ThreadLocal<EventLoopTurn> CURRENT = ThreadLocal.withInitial(EventLoopTurn::new);

    private boolean hasBegun;
    private long begunAt;

    /** Call it on the loop's thread. */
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
