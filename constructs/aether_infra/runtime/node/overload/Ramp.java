package aetherinfra.overload;

/// Starts a route's line gradually, because its requests may first wait for I/O, and then all compute at once.
final class Ramp {
    /// The slope is the number of running requests that a tick adds. It settles where the CPU is saturated in 12 of 13 ticks.
    private static final double FLATTER = 0.99;
    private static final double STEEPER = 1.13;
    private static final double FLATTEST = 0.1;
    private static final double STEEPEST = 4;
    /// A tick also adds this fraction of the running requests, because a busy route may need thousands.
    private static final int FRACTION = 64;

    private double slope = FLATTEST;
    private double credit;
    private int mostRunning;
    private long tickedAt;

    Ramp(long now) {
        tickedAt = now - Admission.TICK;
    }

    int findMostRunning(int running, boolean isSaturated, long now) {
        if (now - tickedAt >= Admission.TICK) {
            tickedAt = now;
            slope = Math.clamp(slope * (isSaturated ? FLATTER : STEEPER), FLATTEST, STEEPEST);
            credit = credit % 1 + slope;
            mostRunning = running + running / FRACTION + (int) credit;
        }
        return mostRunning;
    }
}
