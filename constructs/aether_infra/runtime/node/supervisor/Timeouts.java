package aetherinfra.supervisor;

/** The supervisor's waits, in seconds. `docs/rc4-supervisor.md` says how they add up. */
final class Timeouts {
    /** How long all but one slot wait for the last one, before they form a cluster without it. */
    static final int MISSING_SLOT = 60;
    /** How long a new container looks for a running cluster, before it lets a rollout continue without one. */
    static final int DISCOVERY = 5;
    /** How long an updated node that reaches none of its former peers blocks the rollout. Terraform gives up sooner. */
    static final int CUT_OFF = 3600;
    /** How long a process that responds may be without a seat. */
    static final int SEAT = 150;
    /** After this time, a voter joins without an application that runs nowhere, so that an update can fix that. */
    static final int APPLICATIONS = 120;
    /** How long a new voter may lack a slice that other nodes run. */
    static final int LACKING_SLICE = 240;
    /** How long Aether may neither respond nor use the CPU. */
    static final int FROZEN = 30;
    /** How long Aether may use the CPU while its management API does not respond. */
    static final int BUSY = 600;
    /** How long a quorum of the other nodes may vote without this one. */
    static final int ISOLATED = 20;
    /** How long a node may be without a quorum, although it reaches enough slots to form a new cluster. */
    static final int LOST_QUORUM = 60;
    /** How long one write may be pending while others commit. */
    static final int PENDING_WRITE = 60;
    /** How long writes may fail before a restart. A host that is starved of CPU can delay them by more than a minute. */
    static final int FAILING_WRITES = 240;
    /** The time between SIGTERM and SIGKILL. */
    static final int STOP = 20;
    /** The time that Aether's busy clients need to notice a drain. */
    static final int DRAIN_MARGIN = 2;

    static final int REQUEST = 3;
    static final int WRITE = 10;
    /** The limit for a request that transfers or reads JARs. */
    static final int TRANSFER = 120;
    /** The limit for reading or writing a small file on the volume. */
    static final int DISK = 10;

    /** The time before the leader repeats an action, or reports an application as stalled. */
    static final int RETRY = 20;
    /** How long the leader waits for the saved record of every voter, before those of a quorum suffice. */
    static final int ALL_RECORDS = 60;
    /** The time between two test writes, while they succeed. */
    static final int PROBE = 30;

    /** How long a worker may take to read and to run the record, before it reports a problem. */
    static final int FOLLOW = 60;
    /** How long the leader keeps the report of a worker that no longer asks for the record. */
    static final int SILENT_WORKER = 60;
    /** The same for a worker that has stopped on purpose. Its platform may list it for some more minutes. */
    static final int STOPPED_WORKER = 600;

    private Timeouts() {}
}
