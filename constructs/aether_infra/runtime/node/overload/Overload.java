package aetherinfra.overload;

import static aetherinfra.overload.Admission.SECOND;
import static aetherinfra.overload.Admission.SHORT_WAIT;

/// Decides when a route that has fallen behind rejects requests, and when that ends.
///
/// A batch job whose requests are rejected sends its next ones, and so looks like a flood. An overload therefore begins with
/// a single rejection of the line, and a pause. Only if the line keeps growing during a pause do requests wait briefly, as
/// in CoDel, until the next pause.
final class Overload {
    private static final long BETWEEN_PAUSES = 10 * SECOND;
    /// After this part of a pause, the rejected clients of a batch job have all returned, even if they obey `Retry-After`.
    private static final long RETURN = SECOND + SHORT_WAIT;
    /// A line whose length changes by this many requests and by a third does not belong to a fixed number of clients.
    private static final int LEAST_CHANGE = 3;
    /// An overload ends after this time without a line, or when a pause has lasted for `RECOVERY`.
    private static final long CALM = SECOND;
    private static final long RECOVERY = 10 * SECOND;

    private long pauseAt;
    private long waitingAt;
    /// The most unfinished requests in the first part of the pause, and in all of it.
    private int returned;
    private int peak;

    Overload(long now) {
        pauseAt = now;
        waitingAt = now;
    }

    boolean isOver(long now) {
        return now - waitingAt > CALM || now - pauseAt > RECOVERY;
    }

    /// Whether to reject the requests that have waited more than briefly. The route calls this regularly while it has a line.
    boolean rejects(int unfinished, long now) {
        waitingAt = now;
        if (now - pauseAt <= 0) {
            returned = 0;
            peak = 0;
            return true;
        }
        peak = Math.max(peak, unfinished);
        if (now - pauseAt < RETURN) {
            returned = peak;
        } else if (isFarAbove(unfinished, returned)) {
            pauseAt = now + BETWEEN_PAUSES;
        } else if (isFarAbove(peak, unfinished)) {
            return true; // The flood has ended during the pause, and its remainder would delay the next requests.
        }
        return false;
    }

    /// A line that has no memory to grow has grown enough.
    void noteOverflow(long now) {
        pauseAt = now + BETWEEN_PAUSES;
    }

    private static boolean isFarAbove(int larger, int smaller) {
        return larger >= smaller + smaller / 2 + LEAST_CHANGE;
    }
}
