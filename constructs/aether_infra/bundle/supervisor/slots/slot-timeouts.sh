# The timeouts that only a slot needs, in seconds.
#
# Reads: START_SECONDS
# Sets: SLOT_COPY_SECONDS SLOT_GATE_SECONDS SLOT_MIXED_SECONDS SLOT_NOTICE_SECONDS SLOT_POLL_SECONDS
#   SLOT_ROLLOUT_SECONDS SLOT_STOP_SECONDS SLOT_UNHEALTHY_SECONDS

SLOT_POLL_SECONDS=3
# A slot that can form the cluster does so within this time.
SLOT_GATE_SECONDS=20
# The slots have different settings. After this time without progress, a rollout counts as abandoned.
SLOT_MIXED_SECONDS=600
# The rest of a rollout follows a formation within this time.
SLOT_ROLLOUT_SECONDS=900
# A process that is not healthy for this long is replaced.
SLOT_UNHEALTHY_SECONDS=$((START_SECONDS + 60))
# Aether halts itself after 30 s.
SLOT_STOP_SECONDS=45
SLOT_COPY_SECONDS=30
# The other slots read a new state within this time.
SLOT_NOTICE_SECONDS=25
