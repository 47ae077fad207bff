package aetherinfra.overload;

import static aetherinfra.overload.Admission.MILLISECOND;
import static aetherinfra.overload.Admission.SECOND;

import java.util.LongSummaryStatistics;

/// Limits a route's running requests while they queue inside the application, for example for database connections.
///
/// A dependency that slows down looks like such a queue, so a limit begins as an experiment that only delays requests. If
/// there is a queue, the limit lowers the latency without lowering the throughput. Otherwise the throughput falls, and the
/// limit is lifted.
///
/// Cheap responses, such as cache hits, have skipped the queue, so they count neither as latencies nor as throughput.
final class Backlog {
    /// An experiment begins only if the running requests would need at least this long to finish at the current rate.
    private static final long LONG_BACKLOG = 5 * SECOND;
    private static final long SLACK = 300 * MILLISECOND;
    /// After a limit has helped or is lifted, the requests that it has delayed have this long to start before any is rejected.
    private static final long CATCH_UP = 2 * SECOND;
    private static final int RESPONSES_PER_REVIEW = 10;
    /// The number of unexpected rates in a row that lift a limit. A short stall must not let a whole flood in at once.
    private static final int MAX_ODD_RATES = 3;
    /// A response is cheap if the running requests are on average this many times older. In a queue, they are younger.
    private static final int CHEAP = 8;

    private Trend trend;
    /// Null while there is no limit.
    private Limit limit;
    private long doubtfulUntil;

    Backlog(long now) {
        trend = new Trend(now);
        doubtfulUntil = now;
    }

    boolean admits(int running, long now) {
        if (limit != null && !limit.review(now)) {
            lift(now);
        }
        return limit == null || limit.admits(running);
    }

    void lift(long now) {
        if (limit != null) {
            limit = null;
            trend = new Trend(now);
            doubtfulUntil = now + CATCH_UP;
        }
    }

    /// Whether requests may be waiting only because of a limit that has not helped yet, or that has just helped or been lifted.
    boolean isInDoubt(long now) {
        return now - doubtfulUntil < 0 || limit != null && !limit.hasHelped;
    }

    void observe(long startedAt, boolean isSuccess, int running, long meanAge, long now) {
        if (now - startedAt < (limit == null ? findCheapLatency(meanAge) : limit.cheapLatency)) {
            return;
        }
        if (limit != null) {
            doubtfulUntil = limit.hasHelped ? doubtfulUntil : now + CATCH_UP;
            limit.observe(startedAt, isSuccess, now);
        } else if (trend.observe(now - startedAt, isSuccess, running, now) instanceof Trend.Growth growth) {
            long target = growth.usualLatency() * 3 / 2 + SLACK;
            if (running / growth.rate() * SECOND > Math.max(LONG_BACKLOG, 3 * target)) {
                limit = new Limit(target, growth.usualLatency() / 2, growth.rate(), now);
            }
        }
    }

    /// Half the age suffices for a fast response, so that a queue is found while it is short.
    private static long findCheapLatency(long meanAge) {
        return Math.max(meanAge / CHEAP, Math.min(meanAge / 2, SLACK));
    }

    /// Admits as many concurrent requests as the route completes within the target latency (Little's law).
    private static final class Limit {
        private final long target;
        private final long cheapLatency;
        private final double firstRate;
        private final long since;
        private double rate;
        private final LongSummaryStatistics latenciesBefore = new LongSummaryStatistics();
        private final LongSummaryStatistics latenciesAfter = new LongSummaryStatistics();
        private boolean hasHelped;

        private long reviewedAt;
        private int responses;
        private boolean wasReached;
        private int oddRates;

        Limit(long target, long cheapLatency, double rate, long now) {
            this.target = target;
            this.cheapLatency = cheapLatency;
            this.firstRate = rate;
            this.since = now;
            this.rate = rate;
            this.reviewedAt = now;
        }

        boolean admits(int running) {
            boolean hasRoom = running <= rate * target / SECOND;
            wasReached |= !hasRoom;
            return hasRoom;
        }

        void observe(long startedAt, boolean isSuccess, long now) {
            responses++;
            if (startedAt - since <= 0) {
                // Only the last requests before the limit have passed the whole queue.
                if (since - startedAt < target / 4) {
                    latenciesBefore.accept(now - startedAt);
                }
            } else if (isSuccess && !hasHelped) {
                latenciesAfter.accept(now - startedAt);
                hasHelped = countTurnovers() >= 1 && latenciesAfter.getAverage() < latenciesBefore.getAverage() * 3 / 5;
            }
        }

        /// The first responses under a limit are the fastest ones, so they prove nothing until all its places have been used.
        private double countTurnovers() {
            return latenciesAfter.getCount() / (1 + firstRate * target / SECOND);
        }

        /// Returns whether the limit is still needed, and costs no throughput.
        boolean review(long now) {
            if (now - reviewedAt < Math.max(target, RESPONSES_PER_REVIEW / firstRate * SECOND)) {
                return true;
            }
            double measured = (double) responses * SECOND / (now - reviewedAt);
            if (measured > firstRate / 2 && (hasHelped || measured < firstRate * 3)) {
                rate = measured;
                oddRates = 0;
            } else {
                oddRates++;
            }
            boolean isUseless = !hasHelped && countTurnovers() >= 2;
            boolean isRight = wasReached && oddRates < MAX_ODD_RATES && !isUseless;
            reviewedAt = now;
            responses = 0;
            wasReached = false;
            return isRight;
        }
    }
}
