package aetherinfra.overload;

import static aetherinfra.overload.Admission.MILLISECOND;

/// The history of a route's unfinished requests, which tells a flood from a batch job.
///
/// A long queue proves nothing. Clients that each wait for their response fill it in one step, and it then keeps its length.
/// Other users lengthen it, but only by their share of the capacity. Under a flood, it grows steadily, and that growth
/// accounts for most of it.
final class Demand {
    private static final long INTERVAL = 400 * MILLISECOND;
    /// The history covers 13 minutes, because a slight overload takes minutes to stand out from chance.
    private static final int SAMPLES = 2048;
    /// Growth is steady if each of five consecutive periods has added a tenth of the requests that are now unfinished.
    private static final int PERIODS = 5;
    private static final int SHARE = 10;
    private static final int LEAST_RISE = 3;
    /// In samples. The clients of a batch job may take three such periods to connect.
    private static final int SHORTEST_PERIOD = 4;

    private final int[] samples = new int[SAMPLES];
    private int newest;
    private long sampledAt;
    private int unfinished;
    private int overflows;

    Demand(long now) {
        sampledAt = now;
    }

    void record(int count, long now) {
        long due = (now - sampledAt) / INTERVAL;
        sampledAt += due * INTERVAL;
        for (int i = 0; i < Math.min(due, SAMPLES); i++) {
            newest = (newest + 1) % SAMPLES;
            samples[newest] = unfinished + overflows;
        }
        unfinished = count;
    }

    /// Counts a rejection for lack of memory as growth, because a full line cannot grow although the route falls behind.
    void noteOverflow() {
        overflows++;
    }

    /// Whether the number has grown steadily until now.
    boolean isGrowing() {
        for (int period = SHORTEST_PERIOD; period * PERIODS < SAMPLES; period += 1 + period / 4) {
            if (hasRisenInEach(period)) {
                return sample(0) > sample(SHORTEST_PERIOD);
            }
        }
        return false;
    }

    private boolean hasRisenInEach(int period) {
        for (int i = 0; i < PERIODS; i++) {
            if (sample(i * period) - sample((i + 1) * period) < Math.max(LEAST_RISE, unfinished / SHARE)) {
                return false;
            }
        }
        return true;
    }

    private int sample(int age) {
        return samples[Math.floorMod(newest - age, SAMPLES)];
    }
}
