package aetherinfra.supervisor;

import module java.base;

/** What the watcher needs to know about its node's cluster. A worker's cluster is the worker itself. */
interface Role {
    /** The id of the node's next process. */
    String drawId();

    /** The number of nodes. */
    int size();

    /** The document for `/slot`. */
    String format(Report report);

    /** The state of each node, including this one. */
    List<Sighting> observe();

    Decision decide(Snapshot now);
}
