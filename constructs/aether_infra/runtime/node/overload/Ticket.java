package aetherinfra.overload;

/// A request that [Admission] either starts or rejects, exactly once. Neither `start` nor `reject` may block.
abstract class Ticket {
    /// The memory that the request holds while it waits.
    final long bytes;
    Route route;
    Activity activity;
    long arrivedAt;
    long startedAt;

    Ticket(long bytes) {
        this.bytes = bytes;
    }

    /// Runs the handler on other threads, which report to `activity`.
    abstract void start();

    abstract void reject();
}
