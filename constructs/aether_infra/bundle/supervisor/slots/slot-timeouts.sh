# The timeouts that only a slot needs, in seconds.
#
# Reads: START_SECONDS
# Sets: SLOT_COPY_SECONDS SLOT_GATE_SECONDS SLOT_MIXED_SECONDS SLOT_NOTICE_SECONDS SLOT_POLL_SECONDS
#   SLOT_ROLLOUT_SECONDS SLOT_STOP_SECONDS SLOT_UNHEALTHY_SECONDS

SLOT_POLL_SECONDS=3
# A slot that can form the cluster does so within this time.
SLOT_GATE_SECONDS=20
# If the slots have different settings and no id changes for this long, the rollout counts as abandoned.
SLOT_MIXED_SECONDS=600
# If the cluster forms in the middle of a rollout, the rollout replaces the next slot within this time.
SLOT_ROLLOUT_SECONDS=900
# A process that is not healthy for this long is replaced.
SLOT_UNHEALTHY_SECONDS=$((START_SECONDS + 60))
# The time between SIGTERM and SIGKILL. Aether halts itself after 30 s.
SLOT_STOP_SECONDS=45
SLOT_COPY_SECONDS=30
# The other slots notice a slot's new state within this time.
SLOT_NOTICE_SECONDS=25
