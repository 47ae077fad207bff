package aetherinfra.overload;

import static aetherinfra.overload.Admission.SHORT_WAIT;

import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/// The requests of one route. Routes share no limit, so a flood of one route makes no other route wait.
///
/// A request waits only if starting it would not get more work done: while enough requests of its route compete for the
/// CPU, or while they queue inside the application (see [Backlog]). Requests that wait for I/O are not limited.
///
/// Waiting is harmless, so bursts and batch jobs are served completely. Only if requests wait for seconds, and their number
/// keeps growing (see [Demand]), does an [Overload] begin.
final class Route {
    /// Without overload, this factor allows more computing requests, so that a few long requests do not block the short ones.
    private static final int HEADROOM = 2;

    final Line line = new Line();
    private final Admission.Host host;
    private final Backlog backlog;
    private final Demand demand;
    private final Ramp ramp;
    private final AtomicInteger computing = new AtomicInteger();
    /// Exceeds 1 while requests block in native code, because they then count as computing although they need no CPU.
    private int blockingFactor = 1;
    private int running;
    private long sumOfStarts;
    /// Null without overload.
    private Overload overload;

    Route(Admission.Host host, long now) {
        this.host = host;
        backlog = new Backlog(now);
        demand = new Demand(now);
        ramp = new Ramp(now);
    }

    void add(Ticket ticket, long now) {
        if (line.isEmpty() && hasRoom(now)) {
            start(ticket, now);
        } else {
            line.add(ticket);
        }
        demand.record(line.size() + running, now);
    }

    void finish(Ticket ticket, boolean isSuccess, long now) {
        long meanAge = (running * now - sumOfStarts) / running;
        forget(ticket, now);
        backlog.observe(ticket.startedAt, isSuccess, running, meanAge, now);
        if (running == 0 && line.isEmpty()) {
            overload = null;
            backlog.lift(now);
        }
    }

    /// Stops tracking a running request.
    void forget(Ticket ticket, long now) {
        ticket.activity.finish();
        running--;
        sumOfStarts -= ticket.startedAt;
        demand.record(line.size() + running, now);
    }

    void startWaiting(long now) {
        int mostRunning = Math.max(findMostComputing(now), ramp.findMostRunning(running, isSaturated(now), now));
        while (!line.isEmpty() && hasRoom(now) && running < mostRunning) {
            start(line.takeOldest(), now);
        }
    }

    void shed(long longWait, long now, Consumer<Ticket> reject) {
        demand.record(line.size() + running, now);
        if (line.isEmpty()) {
            return;
        }
        if (!isOverloaded(now)) {
            boolean fallsBehind = line.longestWait(now) > longWait && !backlog.isInDoubt(now) && demand.isGrowing();
            overload = fallsBehind ? new Overload(now) : null;
        }
        if (overload != null && overload.rejects(line.size() + running, now)) {
            while (line.longestWait(now) > SHORT_WAIT) {
                reject.accept(line.takeOldest());
            }
        }
    }

    void noteOverflow(long now) {
        demand.noteOverflow();
        if (overload != null) {
            overload.noteOverflow(now);
        }
    }

    /// Whether only the computing requests hold back the line, which is right only if the CPU is busy.
    boolean needsCpuCheck(long now) {
        return computing.get() >= findMostComputing(now);
    }

    void reportCpu(boolean isBusy, long now) {
        if (needsCpuCheck(now)) {
            blockingFactor = isBusy ? 1 : Math.min(2 * blockingFactor, Admission.MAX_CARRIERS / host.busyThreads());
        }
    }

    private void start(Ticket ticket, long now) {
        ticket.startedAt = now;
        ticket.activity = new Activity(computing);
        running++;
        sumOfStarts += now;
        ticket.start();
    }

    private boolean isOverloaded(long now) {
        return overload != null && !overload.isOver(now);
    }

    private int findMostComputing(long now) {
        return host.busyThreads() * blockingFactor * (isOverloaded(now) ? 1 : HEADROOM);
    }

    private boolean isSaturated(long now) {
        int most = findMostComputing(now);
        return computing.get() >= most || running >= most && host.isAetherBehind();
    }

    private boolean hasRoom(long now) {
        return backlog.admits(running, now) && !isSaturated(now);
    }
}
