# The timeouts that only slots have, in seconds.
#
# Reads: START_SECONDS
# Sets: SLOT_COPY_SECONDS SLOT_GATE_SECONDS SLOT_MIXED_SECONDS SLOT_NOTICE_SECONDS SLOT_POLL_SECONDS
#   SLOT_ROLLOUT_SECONDS SLOT_STOP_SECONDS SLOT_UNHEALTHY_SECONDS

SLOT_POLL_SECONDS=3
SLOT_GATE_SECONDS=20                           # a slot that can form the cluster does so within this time
SLOT_MIXED_SECONDS=600                         # after this time without progress, a rollout counts as abandoned
SLOT_ROLLOUT_SECONDS=900                       # the rest of a rollout follows a formation within this time
SLOT_UNHEALTHY_SECONDS=$((START_SECONDS + 60)) # a process that is not healthy for this long is replaced
SLOT_STOP_SECONDS=45                           # Aether halts itself after 30 s
SLOT_COPY_SECONDS=30
SLOT_NOTICE_SECONDS=25                         # the other slots read a new state within this time
