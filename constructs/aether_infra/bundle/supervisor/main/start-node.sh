# Run a core node, and restart it if it cannot recover. $@ is the command that starts the node; default: Java.
#
# Reads: DRAIN_SECONDS KILL_TIMEOUT RETIRE_STAGGER SHORT_KILL_TIMEOUT is_retiring java later_count reason restarts size
#   status
# Sets: CORE_MAX java reason restarts

terminate_node() {
    trap '' TERM
    if [ -z "$java" ]; then exit 143; fi
    stop_parts watcher keeper
    if is_core_pod; then record_rollout; fi
    leave_load_balancer
    if [ -e /tmp/joined-once ]; then record_departure; fi
    record_stop
    drain_node "$DRAIN_SECONDS"
    # Kubernetes deletes retiring nodes together. Their applications need time to move.
    if [ "$is_retiring" = yes ]; then pause $((RETIRE_STAGGER * later_count)); fi
    kill -TERM "$java"
    wait "$java"
    exit $?
}
# Returns when the process has ended, and sets `reason`.
run_node() { # the command that starts the node; default: Java
    launch_node "$@"
    start_part watcher watch_node
    start_part keeper keep_node_applications
    while is_node_running && [ ! -e /tmp/restart ]; do supervise_for 1; done
    if [ -e /tmp/reform ]; then stop_node "$SHORT_KILL_TIMEOUT"; else stop_node "$KILL_TIMEOUT"; fi
    exit_if_unrepaired
    if give_up_agent; then
        run_node "$@"
    elif [ -e /tmp/restart ]; then
        reason=$(grep . /tmp/restart || echo 'see the log') # /tmp may be full
        record_restart "$reason"
    else
        reason="it exited with status $status: see the lines above"
        announce_restart "$(describe_exit "$status")"
    fi
}
exit_container() {
    pause 1 # for Java's last lines to reach the log
    [ -e /tmp/joined-once ] || report_failure "${reason% \[*}"
    exit "$status"
}

java='' restarts=0
require_core_node
trap terminate_node TERM # as process 1, a shell without a trap ignores SIGTERM
rm -f /tmp/write-repairs /tmp/joined /tmp/joined-once # on Kubernetes, /tmp outlives the container
prepare_node wc
while :; do
    close_rollout_gate
    rm -f /tmp/joined-once /tmp/restart /tmp/writes-failing /tmp/unmanaged
    wait_until_listed
    ask_for_admission
    wait_for_turn
    require_admission
    rm -f /tmp/repair /tmp/reform
    write_settings
    set_replication_factor
    find_size
    export CORE_MAX="$size"
    run_node "$@"
    # The node restarts in place for a repair, or after a failure before it has joined, which may be transient.
    # Otherwise the container exits, so that the platform deregisters the node at once and may move it to another host.
    if [ ! -e /tmp/restart ] || [ $# -gt 0 ]; then exit_container; fi
    if [ -e /tmp/repair ]; then
        restarts=0
    elif [ -e /tmp/joined-once ] || [ "$restarts" -ge 4 ]; then
        exit_container
    else
        restarts=$((restarts + 1))
    fi
done
