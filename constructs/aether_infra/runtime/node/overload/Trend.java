package aetherinfra.overload;

import static aetherinfra.overload.Admission.MILLISECOND;
import static aetherinfra.overload.Admission.SECOND;

/// Detects a growing queue inside the application from the latencies of a route's responses.
///
/// Slow responses alone prove nothing. Behind a growing queue, the responses in one window have similar latencies, the
/// lowest latency rises several times in a row (each rise is a step), and the number of running requests grows.
final class Trend {
    private static final long WINDOW = 150 * MILLISECOND;
    private static final int MIN_SAMPLES = 4;
    private static final long STEP = 100 * MILLISECOND;
    private static final long LONGEST_STEP = 10 * SECOND;
    private static final int MIN_STEPS = 3;
    private static final double LATEST_CENTER = 0.62;

    /// The latency at the first step, and the responses per second since then.
    record Growth(long usualLatency, double rate) {}

    private long windowStart;
    private int samples;
    private long fastest = Long.MAX_VALUE;
    private long slowest;

    private int steps;
    private long stepAt;
    private long latencyAtStep;
    private int runningAtStep;

    private long firstStepAt;
    private long usualLatency;
    private long responses;
    private double sumOfResponseTimes;

    Trend(long now) {
        windowStart = now;
        stepAt = now;
    }

    /// Returns null unless this response completes another step of a growth. Errors are no samples: they may skip the queue.
    Growth observe(long latency, boolean isSuccess, int running, long now) {
        responses++;
        sumOfResponseTimes += now - firstStepAt;
        if (isSuccess) {
            samples++;
            fastest = Math.min(fastest, latency);
            slowest = Math.max(slowest, latency);
        }
        if (samples < MIN_SAMPLES || now - windowStart < WINDOW) {
            return null;
        }
        Growth growth = closeWindow(running, now);
        windowStart = now;
        samples = 0;
        fastest = Long.MAX_VALUE;
        slowest = 0;
        return growth;
    }

    private Growth closeWindow(int running, long now) {
        if (fastest < Math.min(latencyAtStep - STEP, latencyAtStep / 2) || running < runningAtStep / 2 || now - stepAt > LONGEST_STEP) {
            steps = 0;
            mark(running, now);
        } else if (fastest > latencyAtStep + STEP && running > runningAtStep && slowest < 2 * fastest) {
            mark(running, now);
            if (++steps == 1) {
                firstStepAt = now;
                usualLatency = fastest;
                responses = 0;
                sumOfResponseTimes = 0;
            } else if (steps >= MIN_STEPS && fastest > 2 * usualLatency && !isSpeedingUp(now)) {
                return new Growth(usualLatency, (double) responses * SECOND / (now - firstStepAt));
            }
        }
        return null;
    }

    /// A queue has a constant throughput, so its responses center on the middle of the time since the first step.
    private boolean isSpeedingUp(long now) {
        return sumOfResponseTimes / responses > LATEST_CENTER * (now - firstStepAt);
    }

    private void mark(int running, long now) {
        stepAt = now;
        latencyAtStep = fastest;
        runningAtStep = running;
    }
}
