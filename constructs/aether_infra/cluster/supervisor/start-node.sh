# Run an Aether node, and restart it if it cannot recover. $@ is the command that starts the node; default: Java.
#
# Reads: DRAIN_SECONDS NODE_ID RETIRE_STAGGER is_retiring java later_count restarts size
# Sets: CORE_MAX NODE_ID java restarts

terminate_node() {
    trap '' TERM
    is_terminating=yes
    if [ -z "$java" ]; then exit 143; fi
    kill "$watcher"
    wait "$watcher" 2>/dev/null
    record_rollout
    leave_load_balancer
    rm -f /tmp/restart # without it, the loop below starts no new process
    if [ -e /tmp/joined-once ]; then record_departure; fi
    pause "$DRAIN_SECONDS" # load balancers need time to notice
    # Kubernetes deletes retiring nodes together. Their applications need time to move.
    if [ "$is_retiring" = yes ]; then pause $((RETIRE_STAGGER * later_count)); fi
    kill -TERM "$java"
}
exit_container() {
    if [ "$is_terminating" = no ]; then
        pause 1 # for Java's last lines to reach the log
        [ -e /tmp/joined-once ] ||
            report_failure "$(grep -s . /tmp/restart || echo "it exited with status $status: see the lines above")"
    fi
    exit "$status"
}

java='' watcher='' is_terminating=no restarts=0 given_id=${NODE_ID:-}
trap terminate_node TERM # as process 1, a shell without a trap ignores SIGTERM
rm -f /tmp/write-repairs # on Kubernetes, /tmp outlives the container
prepare_node wc
while :; do
    leave_load_balancer
    close_rollout_gate
    rm -f /tmp/joined-once /tmp/restart /tmp/writes-failing
    # The tasks of a worker service have no id. The watcher must know it, so it is generated here and not by the node.
    export NODE_ID="${given_id:-worker-$(cut -c 1-8 /proc/sys/kernel/random/uuid)}"
    wait_until_listed
    wait_for_turn
    rm -f /tmp/repair
    write_settings
    find_size
    export CORE_MAX="$size"
    launch_node "$@"
    watch_node "$restarts" &
    watcher=$!
    while :; do # the trap also interrupts `wait`
        wait "$java"
        status=$?
        kill -0 "$java" 2>/dev/null || break
    done
    kill "$watcher" 2>/dev/null
    java=''
    leave_load_balancer
    # A failure before the node has joined may be transient, so it is retried in place. Otherwise the container exits,
    # and the platform deregisters the node at once and may move it to another host.
    if [ ! -e /tmp/restart ] || [ $# -gt 0 ]; then exit_container; fi
    if [ -e /tmp/repair ]; then
        restarts=0
    elif [ -e /tmp/joined-once ] || [ "$restarts" -ge 4 ]; then
        exit_container
    else
        restarts=$((restarts + 1))
    fi
done
