# Run a standalone worker, and restart it if it cannot recover. $@ is the command that starts the node; default: Java.
#
# Reads: DRAIN_SECONDS LIVENESS_PATH NODE_ID SHORT_KILL_TIMEOUT STANDALONE_REPORT WORKER has_custom_command is_core
#   java status
# Sets: NODE_ID has_custom_command java

terminate_worker() {
    trap '' TERM
    stop_parts watcher keeper
    leave_load_balancer
    record_stop
    withdraw_report &
    withdrawal=$!
    if [ -e /tmp/joined-once ]; then drain_node "$DRAIN_SECONDS"; fi
    if [ -n "$java" ]; then stop_node "$SHORT_KILL_TIMEOUT"; fi
    wait "$withdrawal"
    exit 143
}
# Returns when the process has ended, and sets `reason`.
run_worker() { # the command that starts the node; default: Java
    rm -f /tmp/joined-once /tmp/restart "$STANDALONE_REPORT"
    forget_process
    launch_node "$@"
    start_part watcher watch_worker
    start_part keeper follow_record
    while is_node_running && [ ! -e /tmp/restart ]; do supervise_for 1; done
    stop_node "$SHORT_KILL_TIMEOUT"
    exit_if_unrepaired
    reason=$(grep -s . /tmp/restart || describe_exit "$status")
    announce_restart "$reason"
}

if [ "$is_core" = yes ]; then
    log "the node cannot start: $NODE_ID is a core node, but has the supervisor of a standalone worker"
    exit 1
fi
java='' restarts=0 has_custom_command=${1:+yes}
trap terminate_worker TERM # as process 1, a shell without a trap ignores SIGTERM
rm -rf /tmp/joined /tmp/joined-once "$WORKER" # on Kubernetes, /tmp outlives the container
export NODE_ID="${NODE_ID:-worker-$(cut -c 1-8 /proc/sys/kernel/random/uuid)}"
restrict_keys
prepare_node tail
mkdir -p "$WORKER/jars"
mkdir -p "/tmp/health${LIVENESS_PATH%/*}" && touch "/tmp/health$LIVENESS_PATH" # see `liveness_port` in cluster/cluster.py
write_settings
# The worker restarts in place, because a new container would need the core nodes. With a custom command, which may
# leave processes behind, the container exits instead.
while :; do
    run_worker "$@"
    if [ -e /tmp/joined-once ]; then restarts=0; else restarts=$((restarts + 1)); fi
    if [ "$restarts" -ge 3 ] || [ "$has_custom_command" = yes ]; then break; fi
done
pause 1 # for Java's last lines to reach the log
[ -e /tmp/joined-once ] || report_failure "$reason"
exit "$status"
