package aetherinfra.overload;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import java.util.Set;
import java.util.concurrent.locks.LockSupport;
import java.util.function.LongSupplier;

/// Decides when each request on a node starts, and which requests are rejected. All times are in nanoseconds.
///
/// A request passes two queues ([Line]). At the entrance, it waits for a place under `max_concurrent_requests`. It then
/// waits until its [Route] has room. Without overload, both queues are empty.
///
/// This object's lock also guards the routes and the tickets.
final class Admission {
    static final long MILLISECOND = 1_000_000;
    static final long SECOND = 1000 * MILLISECOND;
    static final long TICK = 10 * MILLISECOND;
    /// The longest wait at the entrance, or in the line of a route that rejects requests.
    static final long SHORT_WAIT = 250 * MILLISECOND;
    /// This many requests can block in native code at once.
    static final int MAX_CARRIERS = 256;
    /// A route whose requests wait longer may be overloaded.
    private static final long LONG_WAIT = 3 * SECOND;
    /// A new JVM falls behind even under normal load, and catches up once the JIT has compiled the code for requests.
    private static final long LONG_WAIT_WHILE_COLD = 8 * SECOND;
    /// The warm-up ends this long after the node has sent `FIRST_RESPONSES` responses.
    private static final long WARM_UP = 20 * SECOND;
    private static final int FIRST_RESPONSES = 100;

    /// @param maxConcurrent 0 for no fixed limit
    /// @param timeout how long a request may wait and keep its place
    /// @param maxBytes the memory that all waiting requests together may hold
    record Limits(int maxConcurrent, long timeout, long maxBytes) {}

    /// The threads that run the requests.
    interface Host {
        /// This many computing requests keep all processors busy. It is at most `MAX_CARRIERS`.
        int busyThreads();

        /// Whether the runnable threads lack CPU time. The check takes milliseconds.
        boolean checkCpu();

        /// Whether tasks queue for the threads on which Aether's own timers run.
        boolean isAetherBehind();
    }

    private final Limits limits;
    private final LongSupplier clock;
    private final Host host;
    private final Line entrance = new Line();
    /// The requests that have passed the entrance and have no response yet, oldest first.
    private final SequencedSet<Ticket> admitted = new LinkedHashSet<>();
    private final Map<Object, Route> routes = new HashMap<>();
    private final Set<Route> waitingRoutes = new LinkedHashSet<>();
    private long nextCpuCheck;
    private long responses;
    private long warmAt;

    Admission(Limits limits, LongSupplier clock, Host host) {
        this.limits = limits;
        this.clock = clock;
        this.host = host;
        this.nextCpuCheck = clock.getAsLong();
    }

    synchronized void arrive(Ticket ticket, Object routeName) {
        long now = clock.getAsLong();
        ticket.arrivedAt = now;
        ticket.route = routes.computeIfAbsent(routeName, _ -> new Route(host, now));
        boolean wasIdle = !hasWaiting();
        entrance.add(ticket);
        advance(now);
        limitMemory(now);
        if (wasIdle && hasWaiting()) {
            notifyAll();
        }
    }

    /// Records that a started request has its response, and frees its place. Further calls have no effect.
    synchronized void finish(Ticket ticket, boolean isSuccess) {
        long now = clock.getAsLong();
        if (admitted.remove(ticket)) {
            if (++responses == FIRST_RESPONSES) {
                warmAt = now + WARM_UP;
            }
            ticket.route.finish(ticket, isSuccess, now);
            advance(now);
        }
    }

    /// Checks the lines regularly, and never returns.
    void keepTicking() {
        while (true) {
            awaitWaiting();
            LockSupport.parkNanos(TICK);
            tick();
        }
    }

    void tick() {
        if (needsCpuCheck()) {
            reportCpu(host.checkCpu());
        }
        synchronized (this) {
            advance(clock.getAsLong());
        }
    }

    private void advance(long now) {
        forgetUnanswered(now);
        while (!entrance.isEmpty() && (limits.maxConcurrent() == 0 || admitted.size() < limits.maxConcurrent())) {
            Ticket ticket = entrance.takeOldest();
            admitted.add(ticket);
            ticket.route.add(ticket, now);
            if (!ticket.route.line.isEmpty()) {
                waitingRoutes.add(ticket.route);
            }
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

    private void reject(Ticket ticket) {
        admitted.remove(ticket);
        ticket.reject();
    }

    /// Drops timed-out requests: a handler that never responds must not keep its place, and no request may start after its 504.
    private void forgetUnanswered(long now) {
        while (!admitted.isEmpty() && now - admitted.getFirst().arrivedAt > limits.timeout()) {
            Ticket oldest = admitted.removeFirst();
            if (oldest.activity == null) {
                oldest.route.line.takeOldest().reject();
            } else {
                oldest.route.forget(oldest, now);
            }
        }
    }

    /// Rejects the newest requests of the line that holds the most memory, so that a flood leaves room for the other routes.
    private void limitMemory(long now) {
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
            newest.route.noteOverflow(now);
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
