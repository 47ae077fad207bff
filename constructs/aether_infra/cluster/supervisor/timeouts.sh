# Every timeout of the supervisor that no setting controls, in seconds.
#
# Reads: API_DROPS_ROUTES
# Sets: ADMIN_REQUEST_TIMEOUT DEAD_TIMEOUT DEMOTION_TIMEOUT DEPARTURE_TIMEOUT ELECTION_TIMEOUT FAILING_WRITES_TIMEOUT
#   FAST_INTERVAL FIRST_ELECTION_TIMEOUT ISOLATED_TIMEOUT JAR_TIMEOUT JOIN_TIMEOUT KILL_TIMEOUT LAG_TIMEOUT LOCK_TIMEOUT
#   METRICS_FILE_INTERVAL PREVIOUS_NODE_TIMEOUT PROBE_INTERVAL REPEATED_REPAIR_TIMEOUT REQUEST_TIMEOUT RETIRE_STAGGER
#   RETRY_INTERVAL START_STAGGER STUCK_INSTANCE_TIMEOUT UNKNOWN_API_TIMEOUT WORKER_KILL_TIMEOUT WRITE_TIMEOUT

REQUEST_TIMEOUT=3
# A node sometimes never reports the outcome of a write. The next round repeats it.
WRITE_TIMEOUT=10
# A node reads every JAR of a blueprint before it responds.
ADMIN_REQUEST_TIMEOUT=60
# 1.0.0-alpha transfers its largest JAR in a second, but sometimes never responds. The supervisor does nothing else meanwhile.
if [ -n "$API_DROPS_ROUTES" ]; then JAR_TIMEOUT=10; else JAR_TIMEOUT=60; fi
# Between two checks of a node that has not joined yet, or whose applications are changing.
FAST_INTERVAL=2
# Between SIGTERM and SIGKILL.
KILL_TIMEOUT=30
# A worker has nothing to finish once it has closed its connections, but its shutdown hangs while writes fail.
WORKER_KILL_TIMEOUT=8
# Two nodes that dial each other at the same moment can lose their connection permanently. A node dials the others 0, 1, 3, 7, 15
# and 30 s after it is live, so the next node starts in the last gap.
START_STAGGER=12
PREVIOUS_NODE_TIMEOUT=60
# How long a state must last before the node is restarted.
DEAD_TIMEOUT=30
ISOLATED_TIMEOUT=20
DEMOTION_TIMEOUT=20
FIRST_ELECTION_TIMEOUT=60
ELECTION_TIMEOUT=120
STUCK_INSTANCE_TIMEOUT=30
FAILING_WRITES_TIMEOUT=60 # a worker goes first
REPEATED_REPAIR_TIMEOUT=150
# How long a node must need a repair before it leaves the load balancer to restart.
LAG_TIMEOUT=15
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
