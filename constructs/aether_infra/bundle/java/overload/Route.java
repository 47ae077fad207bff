package repairs.overload;

import static repairs.overload.Admission.SECOND;
import static repairs.overload.Admission.SHORT_WAIT;

import java.util.LinkedHashSet;
import java.util.SequencedSet;
import java.util.function.Consumer;

/**
 * The requests of one route. Routes share no limit, so a flood of one route makes no other route wait.
 *
 * <p>A request waits only if starting it would not get more work done: while enough requests of its route compete for
 * the CPU, or while they queue inside the application (see {@link Backlog}). Requests that wait for I/O are not limited.
 *
 * <p>Waiting is harmless, so a burst is served completely. The route is overloaded only if requests wait for seconds and it
 * still falls behind. As in CoDel, requests then wait only briefly, until the route is idle or stops rejecting.
 */
final class Route {
    private static final long CALM = SECOND;
    /** Without overload, this factor allows more computing requests, so that a few long requests do not block the short ones. */
    private static final int HEADROOM = 4;
    /** The search for computing requests stops after this many others, because thousands may be waiting for I/O. */
    private static final int MAX_SKIPPED = 256;

    final Line line = new Line();
    private final SequencedSet<Ticket> running = new LinkedHashSet<>();
    private final Backlog backlog;
    /** This many computing requests keep all processors busy. A request is computing while one of its threads is runnable. */
    private final int fewestComputing;
    private int mostComputing;
    private long overloadedUntil;
    private long yieldingUntil;

    private long sampledAt;
    private int sampledUnfinished;
    /** The number of waiting and running requests one to two seconds ago. */
    private int earlierUnfinished;

    Route(int processors, long now) {
        backlog = new Backlog(now);
        fewestComputing = 2 * processors + 2;
        mostComputing = HEADROOM * fewestComputing;
        overloadedUntil = now;
        yieldingUntil = now;
        sampledAt = now;
    }

    /** Whether a new request can start at once, and there is no sign of overload. */
    boolean isClear(long now) {
        return line.isEmpty() && !isOverloaded(now) && hasRoom(now);
    }

    /** Lets fewer requests compute for a while, because an event loop that lacks CPU time cannot even reject requests. */
    void yieldToEventLoop(long now) {
        yieldingUntil = now + CALM;
    }

    void begin(Ticket ticket, long now) {
        ticket.startedAt = now;
        running.add(ticket);
    }

    void finish(Ticket ticket, boolean isSuccess, long now) {
        running.remove(ticket);
        backlog.observe(ticket.startedAt, isSuccess, running.size(), now);
        if (running.isEmpty() && line.isEmpty()) {
            overloadedUntil = now;
            backlog.lift(now);
        }
    }

    /** Stops tracking a running request. Returns false if the request has not started. */
    boolean forget(Ticket ticket) {
        return running.remove(ticket);
    }

    void startWaiting(long now) {
        while (!line.isEmpty() && hasRoom(now)) {
            Ticket ticket = line.takeOldest();
            begin(ticket, now);
            ticket.start();
        }
    }

    void shed(long longWait, long now, Consumer<Ticket> reject) {
        int unfinished = line.size() + running.size();
        if (now - sampledAt >= SECOND) {
            earlierUnfinished = sampledUnfinished;
            sampledUnfinished = unfinished;
            sampledAt = now;
        }
        boolean fallsBehind = line.longestWait(now) > longWait && unfinished > earlierUnfinished;
        if (isOverloaded(now) || fallsBehind && !backlog.isInDoubt(now)) {
            while (line.longestWait(now) > SHORT_WAIT) {
                overloadedUntil = now + CALM;
                reject.accept(line.takeOldest());
            }
        }
    }

    /** Counts a rejection for lack of memory as growth, because a full line cannot grow although the route falls behind. */
    void noteOverflow() {
        earlierUnfinished = 0;
    }

    /** Whether to verify that the CPU is busy. Java also reports a thread as runnable while it blocks in native code. */
    boolean needsCpuCheck(long now) {
        return !isOverloaded(now) && areComputing(mostComputing);
    }

    void reportCpu(boolean isBusy, long now) {
        if (needsCpuCheck(now)) {
            mostComputing = isBusy ? HEADROOM * fewestComputing : 2 * mostComputing;
        }
    }

    private boolean isOverloaded(long now) {
        return now - overloadedUntil < 0;
    }

    private boolean hasRoom(long now) {
        boolean hasHeadroom = !isOverloaded(now) && now - yieldingUntil >= 0;
        return backlog.admits(running.size(), now) && !areComputing(hasHeadroom ? mostComputing : fewestComputing);
    }

    private boolean areComputing(int count) {
        if (running.size() < count) {
            return false;
        }
        int computing = 0;
        int others = 0;
        for (Ticket ticket : running.reversed()) {
            if (ticket.isComputing() ? ++computing == count : ++others == MAX_SKIPPED) {
                break;
            }
        }
        return computing == count;
    }
}
