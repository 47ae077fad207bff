package repairs.overload;

/** A request that {@link Admission} either starts or rejects, exactly once. Neither `start` nor `reject` may block. */
public abstract class Ticket {
    final long bytes;
    Route route;
    long arrivedAt;
    long startedAt;

    /** @param bytes the memory that the request holds while it waits */
    protected Ticket(long bytes) {
        this.bytes = bytes;
    }

    /** Runs the handler on another thread. */
    protected abstract void start();

    protected abstract void reject();

    /** Whether a thread of the started request is runnable. */
    protected abstract boolean isComputing();
}
