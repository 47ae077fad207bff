# The timeouts of the supervisor that no setting controls, in seconds. `docs/reference/timeouts.md` adds them up.
# `worker-timeouts.sh` and `slot-timeouts.sh` have those that only some supervisors need, and
# `cluster/protocol.py` those that the CLI shares.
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
# For each node's turn.
LEADERLESS_TIMEOUT=60

# How long another condition may last.

# A new core node is isolated, and has not yet copied the cluster's state.
SYNCING_TIMEOUT=40
# A new core node lacks an instance. It is then stuck, and should restart before it joins, while a rollout still waits.
STARTING_INSTANCE_TIMEOUT=80
# The same, after the node has restarted for that reason.
STILL_LACKING_TIMEOUT=240
# A node then joins without an application that runs nowhere, so that this does not block a rolling update.
JOIN_TIMEOUT=120
# A core node needs a repair. It then leaves the load balancer, and restarts.
STUCK_TIMEOUT=15
# A core node is then stuck.
FAILING_WRITES_TIMEOUT=60
# The same, after the node has restarted once for that reason.
STILL_FAILING_WRITES_TIMEOUT=150
# These two count from when the node has left the load balancer. A node without any connection dials the others again.
LOST_QUORUM_TIMEOUT=20
DISCONNECTED_TIMEOUT=10
# A node cannot query its peers, and believes its own list of members. Aether drops a lost one after 20 s.
UNOBSERVED_PEERS_TIMEOUT=25
# A busy node may miss the first probes of its API.
UNKNOWN_API_TIMEOUT=60
# An updated node reaches no other one, and blocks the rollout. Terraform gives up sooner.
CUT_OFF_TIMEOUT=3600
# A node has joined, but is out of the load balancer. It then reports a problem.
NOT_SERVING_TIMEOUT=15
# A JAR in /tmp is closed. It is then removed.
UNUSED_JAR_TIMEOUT=30
# A part of the supervisor works without waiting for anything. It then counts as hung.
PART_TIMEOUT=30
PART_START_TIMEOUT=50

# Starting

# Two nodes that dial each other at the same moment can lose their connection permanently. A node dials the others 0, 1, 3,
# 7, 15 and 30 s after it is live, so the next node should be live in the last gap.
LIVE_STAGGER=20
# From the time that a node is live until the next one launches Java, at most.
START_STAGGER=12
# From launch to launch, so that the second node is in the previous gap, and the third in the last.
REFORM_STAGGER=9
PREVIOUS_NODE_TIMEOUT=60
# How long writes wait for a node that is starting, and makes no progress.
QUIET_TIMEOUT=30
# How long an added core node waits until the earlier ones serve.
EARLIER_NODES_TIMEOUT=300
# How long the pods of a cluster that is down are ready, so that an update can reach the first one.
PASSING_UPDATE_TIMEOUT=30

# Stopping

# The number of health checks after which every load balancer has noticed a change.
DRAIN_CHECKS=3
if [ -n "$AETHER_INFRA_DRAIN_CHECKS" ]; then DRAIN_CHECKS=$AETHER_INFRA_DRAIN_CHECKS; fi
# Time for a drain to reach Java and its busy clients.
DRAIN_MARGIN=2
# Between SIGTERM and SIGKILL.
KILL_TIMEOUT=30
# A worker, or a node without a quorum, has nothing to finish, but its shutdown hangs while writes fail.
SHORT_KILL_TIMEOUT=8
# Java's main thread has failed, and prints the causes.
STACK_TRACE_TIMEOUT=2
# Time for the applications of one retiring node to move.
RETIRE_STAGGER=30

# Requests

REQUEST_TIMEOUT=3
# A node sometimes never reports the outcome of a write. The next round repeats it.
WRITE_TIMEOUT=10
# A node reads every JAR of a blueprint before it responds.
ADMIN_REQUEST_TIMEOUT=60
# The silence after which the transfer of a JAR has failed. 1.0.0-alpha sometimes never responds, and the keeper does
# nothing else meanwhile.
if [ -n "$API_DROPS_ROUTES" ]; then JAR_TIMEOUT=10; else JAR_TIMEOUT=60; fi
# An upload gets this in addition, because the node responds only after it has passed the JAR on to its peers.
UPLOAD_SECONDS_PER_MIB=2
# For a download that keeps receiving data.
WHOLE_DOWNLOAD_TIMEOUT=180
# For the health check of the application port.
APPLICATION_TIMEOUT=5
# For a small file on /data.
DISK_TIMEOUT=10

# Intervals

# Between two checks of a node that has not joined yet, or whose applications are changing.
FAST_INTERVAL=2
# Between two reads of the record during a deployment, and how many of them take FAST_INTERVAL.
RECORD_POLL_INTERVAL=0.25
RECORD_POLLS=8
# Between two complete checks of applications that have not changed.
FULL_ROUND_INTERVAL=120
# Before the leader repeats an action or reports an application as stalled, and before a node retries a failed save.
RETRY_INTERVAL=20
# Between two test writes, while they succeed.
PROBE_INTERVAL=60
REPORT_INTERVAL=15
# Between two reports of a node that has a problem, so that its end is soon known.
PROBLEM_INTERVAL=5
PROBLEM_LOG_INTERVAL=60
# A garbage collection this soon after an upload can still count its buffers.
HEAP_SETTLE_SECONDS=120
HEAP_HOLD_SECONDS=300
PART_CHECK_INTERVAL=5
PEER_LIST_INTERVAL=5

# Standalone workers

# A report is behind the record while nothing hinders its worker. The leader then names it.
OVERDUE_TIMEOUT=180
# Replaces that and FOLLOW_SECONDS while workers take turns to leave the load balancer. It also ends a turn that a worker
# never gives back.
TURN_TIMEOUT=$((600 + 30 * INTERVAL_SECONDS))
# The platform may list a worker for this long after it has stopped.
STOPPED_WORKER_TIMEOUT=600
