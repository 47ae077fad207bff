# Every timeout of the supervisor that no setting controls, in seconds. Those of one decision are in
# `decide-node.awk`.
#
# Reads: API_DROPS_ROUTES
# Sets: ADMIN_REQUEST_TIMEOUT APPLICATION_TIMEOUT DEPARTURE_TIMEOUT DISK_TIMEOUT DOUBT_TIMEOUT FAILING_WRITES_TIMEOUT
#   FAST_INTERVAL FULL_ROUND_INTERVAL JAR_TIMEOUT JOIN_TIMEOUT KILL_TIMEOUT LOCK_TIMEOUT LOST_QUORUM_TIMEOUT
#   METRICS_FILE_INTERVAL PART_CHECK_INTERVAL PART_START_TIMEOUT PART_TIMEOUT PREVIOUS_NODE_TIMEOUT PROBE_INTERVAL
#   PROBLEM_INTERVAL QUIET_TIMEOUT RECONNECT_TIMEOUT REFORM_STAGGER REPEATED_REPAIR_TIMEOUT REQUEST_TIMEOUT
#   RETIRE_STAGGER RETRY_INTERVAL SHORT_KILL_TIMEOUT START_STAGGER UNKNOWN_API_TIMEOUT UNUSED_JAR_TIMEOUT WRITE_TIMEOUT

REQUEST_TIMEOUT=3
# A node sometimes never reports the outcome of a write. The next round repeats it.
WRITE_TIMEOUT=10
# A node reads every JAR of a blueprint before it responds.
ADMIN_REQUEST_TIMEOUT=60
# 1.0.0-alpha transfers its largest JAR in a second, but sometimes never responds. The keeper does nothing else meanwhile.
if [ -n "$API_DROPS_ROUTES" ]; then JAR_TIMEOUT=10; else JAR_TIMEOUT=60; fi
# Between two checks of a node that has not joined yet, or whose applications are changing.
FAST_INTERVAL=2
# Between SIGTERM and SIGKILL.
KILL_TIMEOUT=30
# A worker, or a node without a quorum, has nothing to finish, but its shutdown hangs while writes fail.
SHORT_KILL_TIMEOUT=8
# Two nodes that dial each other at the same moment can lose their connection permanently. A node dials the others 0, 1, 3, 7, 15
# and 30 s after it is live, so the next node starts in the last gap.
START_STAGGER=12
REFORM_STAGGER=9 # from launch to launch, so that the second node is in the previous gap, and the third in the last
PREVIOUS_NODE_TIMEOUT=60
QUIET_TIMEOUT=30 # how long a new quorum waits for a node that is starting
# How long a node is out of the load balancer before it restarts for a lost quorum.
LOST_QUORUM_TIMEOUT=20
RECONNECT_TIMEOUT=10 # if it has no connection left, it serves nothing, but dials the others again
# How long a node believes its own list of members while it cannot query them. Aether drops a lost one after 20 s.
DOUBT_TIMEOUT=25
# How long writes must fail before a core node restarts.
FAILING_WRITES_TIMEOUT=60 # a worker goes first
REPEATED_REPAIR_TIMEOUT=150
# A node joins without its applications after this time, so that a broken application does not block a rolling update.
JOIN_TIMEOUT=120
# A busy node may miss the first probes of its API.
UNKNOWN_API_TIMEOUT=60
# For a lock that does not state its own lifetime, as those of Aether Infra 0.6.0: see `applications/lock.py`.
LOCK_TIMEOUT=60
# Before the leader repeats an action or reports an application as stalled, and before a node retries a failed save.
RETRY_INTERVAL=20
# Time for the applications of one retiring node to move.
RETIRE_STAGGER=30
# How long a node that reaches no other one blocks a rollout. Terraform gives up sooner.
DEPARTURE_TIMEOUT=3600
METRICS_FILE_INTERVAL=15
# Between two test writes, while they succeed.
PROBE_INTERVAL=60
# Between two reports of a node that has a problem, so that its end is soon known.
PROBLEM_INTERVAL=5
# Between two complete checks of applications that have not changed.
FULL_ROUND_INTERVAL=120
# For the health check of the application port, and for a small file on /data.
APPLICATION_TIMEOUT=5
DISK_TIMEOUT=10
# How long a JAR in /tmp must have been closed before it is removed.
UNUSED_JAR_TIMEOUT=30
# A part of the supervisor hangs if it works this long without waiting for anything.
PART_TIMEOUT=30
PART_START_TIMEOUT=50
PART_CHECK_INTERVAL=5
