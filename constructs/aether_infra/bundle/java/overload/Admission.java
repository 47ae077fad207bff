package repairs.overload;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;

/**
 * Decides when each request on a node starts, and which requests are rejected. All times are in nanoseconds.
 *
 * <p>A request passes two queues ({@link Line}). At the entrance, it waits for a slot under `max_concurrent_requests`. It
 * then waits until its {@link Route} has room. Without overload, both queues are empty.
 *
 * <p>This object's lock also guards the routes and the tickets.
 */
public final class Admission {
    static final long MILLISECOND = 1_000_000;
    static final long SECOND = 1000 * MILLISECOND;
    /** The longest wait at the entrance, or in the line of an overloaded route. */
    static final long SHORT_WAIT = 250 * MILLISECOND;
    /** A route whose requests wait longer may be overloaded. */
    private static final long LONG_WAIT = 3 * SECOND;
    /** A new JVM falls behind even under normal load, and catches up once the JIT has compiled the code for requests. */
    private static final long LONG_WAIT_WHILE_COLD = 8 * SECOND;
    /** The warm-up ends this long after the node has sent FIRST_RESPONSES responses. */
    private static final long WARM_UP = 20 * SECOND;
    private static final int FIRST_RESPONSES = 100;
    private static final long TICK = 10 * MILLISECOND;

    /**
     * @param maxConcurrent 0 for no fixed limit
     * @param timeout how long a request may keep its slot. With a fixed limit, its client then gets 504
     * @param maxBytes the memory that all waiting requests together may hold
     */
    public record Limits(int maxConcurrent, long timeout, long maxBytes, int processors) {}

    private final Limits limits;
    private final LongSupplier clock;
    private final BooleanSupplier isCpuBusy;
    private final Line entrance = new Line();
    /** The requests that have passed the entrance and have no response yet, oldest first. */
    private final SequencedSet<Ticket> admitted = new LinkedHashSet<>();
    private final Map<Object, Route> routes = new HashMap<>();
    private final Set<Route> waitingRoutes = new LinkedHashSet<>();
    private long nextCpuCheck;
    private long responses;
    private long warmAt;

    public Admission(Limits limits, LongSupplier clock, BooleanSupplier isCpuBusy) {
        this.limits = limits;
        this.clock = clock;
        this.isCpuBusy = isCpuBusy;
        this.nextCpuCheck = clock.getAsLong();
    }

    /** Returns true if the calling event loop must run the handler itself. Otherwise the ticket is started or rejected. */
    public synchronized boolean arrive(Ticket ticket, Object routeName, boolean isLoopBehind) {
        long now = clock.getAsLong();
        ticket.arrivedAt = now;
        ticket.route = routes.computeIfAbsent(routeName, _ -> new Route(limits.processors(), now));
        forgetUnanswered(now);
        if (isLoopBehind) {
            ticket.route.yieldToEventLoop(now);
        } else if (entrance.isEmpty() && hasPlace() && ticket.route.isClear(now)) {
            admitted.add(ticket);
            ticket.route.begin(ticket, now);
            return true;
        }
        boolean wasIdle = !hasWaiting();
        entrance.add(ticket);
        advance(now);
        limitMemory();
        if (wasIdle && hasWaiting()) {
            notifyAll();
        }
        return false;
    }

    /** Records that a started request has its response, and frees its slot. Further calls have no effect. */
    public synchronized void finish(Ticket ticket, boolean isSuccess) {
        long now = clock.getAsLong();
        if (admitted.remove(ticket)) {
            if (++responses == FIRST_RESPONSES) {
                warmAt = now + WARM_UP;
            }
            ticket.route.finish(ticket, isSuccess, now);
            if (hasWaiting()) {
                advance(now);
            }
        }
    }

    /** Checks the lines regularly, and never returns. Polling is needed because no event signals that a thread waits for I/O. */
    public void keepTicking() {
        while (true) {
            awaitWaiting();
            LockSupport.parkNanos(TICK);
            tick();
        }
    }

    void tick() {
        // The check takes milliseconds, so it runs without the lock.
        if (needsCpuCheck()) {
            reportCpu(isCpuBusy.getAsBoolean());
        }
        synchronized (this) {
            long now = clock.getAsLong();
            forgetUnanswered(now);
            advance(now);
        }
    }

    private void advance(long now) {
        while (!entrance.isEmpty() && hasPlace()) {
            Ticket ticket = entrance.takeOldest();
            admitted.add(ticket);
            ticket.route.line.add(ticket);
            waitingRoutes.add(ticket.route);
        }
        while (entrance.longestWait(now) > SHORT_WAIT) {
            reject(entrance.takeOldest());
        }
        boolean isCold = responses < FIRST_RESPONSES || now - warmAt < 0;
        for (Route route : waitingRoutes) {
            route.startWaiting(now);
            route.shed(isCold ? LONG_WAIT_WHILE_COLD : LONG_WAIT, now, this::reject);
        }
        waitingRoutes.removeIf(route -> route.line.isEmpty());
    }

    private boolean hasPlace() {
        return limits.maxConcurrent() == 0 || admitted.size() < limits.maxConcurrent();
    }

    private void reject(Ticket ticket) {
        admitted.remove(ticket);
        ticket.reject();
    }

    /** Drops timed-out requests: a handler that never responds must not keep its slot, and no request may start after its 504. */
    private void forgetUnanswered(long now) {
        while (!admitted.isEmpty() && now - admitted.getFirst().arrivedAt > limits.timeout()) {
            Ticket oldest = admitted.removeFirst();
            if (!oldest.route.forget(oldest)) {
                oldest.route.line.takeOldest().reject();
            }
        }
    }

    /** Rejects the newest requests of the line that holds the most memory, so that a flood leaves room for the other routes. */
    private void limitMemory() {
        while (true) {
            Line largest = entrance;
            long total = entrance.bytes();
            for (Route route : waitingRoutes) {
                total += route.line.bytes();
                largest = route.line.bytes() > largest.bytes() ? route.line : largest;
            }
            if (total <= limits.maxBytes()) {
                return;
            }
            Ticket newest = largest.takeNewest();
            newest.route.noteOverflow();
            reject(newest);
        }
    }

    private boolean hasWaiting() {
        return !entrance.isEmpty() || !waitingRoutes.isEmpty();
    }

    private synchronized void awaitWaiting() {
        try {
            while (!hasWaiting()) {
                wait();
            }
        } catch (InterruptedException _) {
            // The interrupt is ignored, because requests depend on this thread for as long as the JVM runs.
        }
    }

    private synchronized boolean needsCpuCheck() {
        long now = clock.getAsLong();
        return now - nextCpuCheck >= 0 && waitingRoutes.stream().anyMatch(route -> route.needsCpuCheck(now));
    }

    private synchronized void reportCpu(boolean isBusy) {
        long now = clock.getAsLong();
        nextCpuCheck = isBusy ? now + SECOND : now;
        for (Route route : waitingRoutes) {
            route.reportCpu(isBusy, now);
        }
    }
}
