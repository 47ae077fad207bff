# The timeouts of the supervisor that no setting controls, in seconds. `docs/reference/timeouts.md` adds them up.
# The timeouts that only workers need are in `worker-timeouts.sh`. Those that the CLI also uses are in
# `cluster/protocol.py`.
#
# Reads: AETHER_INFRA_DRAIN_CHECKS API_DROPS_ROUTES INTERVAL_SECONDS
# Sets: ADMIN_REQUEST_TIMEOUT APPLICATION_TIMEOUT BUSY_TIMEOUT CUT_OFF_TIMEOUT DEAD_TIMEOUT
#   DISCONNECTED_TIMEOUT DISK_TIMEOUT DRAIN_CHECKS DRAIN_MARGIN EARLIER_NODES_TIMEOUT FAILING_WRITES_TIMEOUT
#   FAST_INTERVAL FULL_ROUND_INTERVAL HEAP_HOLD_SECONDS HEAP_SETTLE_SECONDS ISOLATED_TIMEOUT JAR_TIMEOUT JOIN_TIMEOUT
#   KILL_TIMEOUT LEADERLESS_TIMEOUT LIVE_STAGGER LOST_QUORUM_TIMEOUT NOT_SERVING_TIMEOUT OVERDUE_TIMEOUT
#   PART_CHECK_INTERVAL PART_START_TIMEOUT PART_TIMEOUT PASSING_UPDATE_TIMEOUT PEER_LIST_INTERVAL PREVIOUS_NODE_TIMEOUT
#   PROBE_INTERVAL PROBLEM_INTERVAL PROBLEM_LOG_INTERVAL QUIET_TIMEOUT RECORD_POLLS RECORD_POLL_INTERVAL REFORM_STAGGER
#   REPORT_INTERVAL REQUEST_TIMEOUT RETIRE_STAGGER RETRY_INTERVAL SHORT_KILL_TIMEOUT STACK_TRACE_TIMEOUT
#   STARTING_INSTANCE_TIMEOUT START_STAGGER STILL_FAILING_WRITES_TIMEOUT STILL_LACKING_TIMEOUT STOPPED_WORKER_TIMEOUT
#   STUCK_TIMEOUT SYNCING_TIMEOUT TURN_TIMEOUT UNKNOWN_API_TIMEOUT UNOBSERVED_PEERS_TIMEOUT UNUSED_JAR_TIMEOUT
#   UPLOAD_SECONDS_PER_MIB WHOLE_DOWNLOAD_TIMEOUT WRITE_TIMEOUT

# How long a node may be in a state before it restarts. `classify-node.sh` describes the states.

DEAD_TIMEOUT=30
BUSY_TIMEOUT=600
ISOLATED_TIMEOUT=20
# The core nodes restart one at a time, and each node waits this much longer than the node that restarts before it.
LEADERLESS_TIMEOUT=60

# Other conditions

# How long a new core node may be isolated before it restarts, if it has not yet copied the cluster's state.
SYNCING_TIMEOUT=40
# How long a new core node may lack an instance. It should restart before JOIN_TIMEOUT, while a rollout still waits.
STARTING_INSTANCE_TIMEOUT=80
# Replaces STARTING_INSTANCE_TIMEOUT if the node has already restarted for a missing instance.
STILL_LACKING_TIMEOUT=240
# After this time, a node joins without an application that runs nowhere, which would otherwise block a rolling update.
JOIN_TIMEOUT=120
# How long a core node shows that it needs a repair, before it leaves the load balancer and restarts.
STUCK_TIMEOUT=15
# How long writes may fail before a core node needs a repair.
FAILING_WRITES_TIMEOUT=60
# Replaces FAILING_WRITES_TIMEOUT if the node has already restarted once for failing writes.
STILL_FAILING_WRITES_TIMEOUT=150
# How long a node that has lost the quorum is out of the load balancer before it restarts. DISCONNECTED_TIMEOUT applies
# if Aether is not ready. A node without any connection dials the others again.
LOST_QUORUM_TIMEOUT=20
DISCONNECTED_TIMEOUT=10
# How long a node that cannot query its peers trusts its own member list. Aether drops a lost member after 20 s.
UNOBSERVED_PEERS_TIMEOUT=25
# How long the API must be unknown before only Aether's health checks count. A busy node may miss the first probes.
UNKNOWN_API_TIMEOUT=60
# How long an updated node that reaches no other node blocks the rollout. Terraform gives up sooner.
CUT_OFF_TIMEOUT=3600
# How long a node that has joined may be out of the load balancer before it reports a problem.
NOT_SERVING_TIMEOUT=15
# How long a JAR in /tmp must be closed before the reporter removes it.
UNUSED_JAR_TIMEOUT=30
# How long a part of the supervisor may run without a call of `feed_watchdog` before it counts as hung.
PART_TIMEOUT=30
PART_START_TIMEOUT=50

# Starting

# Two nodes that dial each other at the same moment can lose their connection permanently. A node dials the others 0, 1,
# 3, 7, 15 and 30 s after it is live, so the next node should become live between the last two attempts.
LIVE_STAGGER=20
# The longest time from when a node is live until the next node launches Java.
START_STAGGER=12
# The time between launches after a lost quorum. Node 2 is then live 7 to 15 s after node 1, and node 3 15 to 30 s.
REFORM_STAGGER=9
PREVIOUS_NODE_TIMEOUT=60
# How long the supervisors postpone their writes for a starting node that makes no progress.
QUIET_TIMEOUT=30
# How long an added core node waits for the nodes before it in the peer list to serve.
EARLIER_NODES_TIMEOUT=300
# How long the pods of a cluster that is down report that they are ready, so that an update can reach the first pod.
PASSING_UPDATE_TIMEOUT=30

# Stopping

# The number of health checks after which every load balancer has noticed a change.
DRAIN_CHECKS=3
if [ -n "$AETHER_INFRA_DRAIN_CHECKS" ]; then DRAIN_CHECKS=$AETHER_INFRA_DRAIN_CHECKS; fi
# The time that Java and its busy clients need to notice a drain.
DRAIN_MARGIN=2
# The time between SIGTERM and SIGKILL.
KILL_TIMEOUT=30
# Replaces KILL_TIMEOUT on a worker or without a quorum: nothing is left to finish, and failing writes hang a shutdown.
SHORT_KILL_TIMEOUT=8
# How long Java may print the stack trace of its failed main thread before it is killed.
STACK_TRACE_TIMEOUT=2
# The time that the applications of one retiring node need to move to other nodes.
RETIRE_STAGGER=30

# Requests

REQUEST_TIMEOUT=3
# A node sometimes never reports the outcome of a write. The next round then repeats the write.
WRITE_TIMEOUT=10
# A node reads every JAR of a blueprint before it responds.
ADMIN_REQUEST_TIMEOUT=60
# The transfer of a JAR has failed after this long without data. Aether 1.0.0-alpha sometimes never responds, and the
# keeper is blocked meanwhile.
if [ -n "$API_DROPS_ROUTES" ]; then JAR_TIMEOUT=10; else JAR_TIMEOUT=60; fi
# An upload gets this much more time, because the node responds only after it has passed the JAR on to its peers.
UPLOAD_SECONDS_PER_MIB=2
# The limit for a whole download, even if it keeps receiving data.
WHOLE_DOWNLOAD_TIMEOUT=180
# The limit for the health check of the application port.
APPLICATION_TIMEOUT=5
# The limit for reading or writing a small file on /data.
DISK_TIMEOUT=10

# Intervals

# The time between two checks of a node that has not joined yet, or whose applications are changing.
FAST_INTERVAL=2
# The time between two reads of the record during a deployment, and the number of reads that fill FAST_INTERVAL.
RECORD_POLL_INTERVAL=0.25
RECORD_POLLS=8
# The time between two complete checks of applications that have not changed.
FULL_ROUND_INTERVAL=120
# The time before the leader repeats an action or reports a stalled application, and before a failed save is retried.
RETRY_INTERVAL=20
# The time between two test writes, while they succeed.
PROBE_INTERVAL=60
REPORT_INTERVAL=15
# Replaces REPORT_INTERVAL while the node has a problem, so that the end of the problem is reported soon.
PROBLEM_INTERVAL=5
PROBLEM_LOG_INTERVAL=60
# A garbage collection this soon after an upload can still count the upload's buffers as live data.
HEAP_SETTLE_SECONDS=120
HEAP_HOLD_SECONDS=300
PART_CHECK_INTERVAL=5
PEER_LIST_INTERVAL=5

# Standalone workers

# How long a worker may be behind the record, although nothing hinders it, before the leader lists it as overdue.
OVERDUE_TIMEOUT=180
# Replaces OVERDUE_TIMEOUT and FOLLOW_SECONDS while workers take turns to leave the load balancer. After this time, the
# workers also ignore a turn that another worker has never ended.
TURN_TIMEOUT=$((600 + 30 * INTERVAL_SECONDS))
# The platform may list a worker for this long after it has stopped.
STOPPED_WORKER_TIMEOUT=600
