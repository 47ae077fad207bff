# Standalone workers take turns to leave the load balancer, for a restart or to stop an old version before the new one.
#
# A worker reports the state `switching`. It leaves once it has read that report back, and few enough other workers are
# switching. The core nodes order the reports, so of any two workers at least one sees the other. A worker that cannot
# report keeps serving.
#
# /tmp/worker/turn     exists from that report until the worker serves again, also while Java restarts
# /tmp/worker/leaving  tells the watcher to fail the health check
# /tmp/worker/drained  is the watcher's reply, once every load balancer has noticed
#
# Reads: NODE_ID SUPERVISOR TURN_STAGGER TURN_TIMEOUT WORKER core_keys record round_at
# Sets: worker_rank

# `rank-worker.awk` describes the variables that this sets.
rank_worker() {
    ranking=$(printf '%s\n' "$core_keys" |
        awk -v own="$NODE_ID" -v generation="${record%%;*}" -v ignored="$stuck_workers" \
            -f "$SUPERVISOR/generated/protocol.awk" -f "$SUPERVISOR/common/worker-reports.awk" \
            -f "$SUPERVISOR/standalone/rank-worker.awk")
    read -r worker_rank queue_rank turn_verdict failed_workers switching_workers <<END
$ranking
END
}
# Ignores turns that last longer than TURN_TIMEOUT, because a worker that is cut off never reports the end of its turn.
note_stuck_workers() {
    if [ "$switching_workers" != "$last_switching_workers" ] || [ -z "$switching_since" ]; then
        last_switching_workers=$switching_workers switching_since=$round_at
    elif [ $((round_at - switching_since)) -ge "$TURN_TIMEOUT" ]; then
        stuck_workers="$stuck_workers $switching_workers" switching_since=$round_at
    fi
}
await_turn() { # `switch` or `restart`
    rank_worker
    note_stuck_workers
    # No worker restarts while another has failed: the cause, such as a database, could keep this one from starting too.
    if [ -z "$core_keys" ] || { [ "$1" = restart ] && [ "$failed_workers" != 0 ]; }; then turn_verdict=taken; fi
    case $turn_verdict in
    free)
        free_since=${free_since:-$round_at}
        if [ $((round_at - free_since)) -ge $((queue_rank * TURN_STAGGER)) ]; then touch "$WORKER/turn"; fi
        ;;
    granted)
        log "leaving the load balancer for a $1"
        touch "$WORKER/turn" "$WORKER/leaving"
        ;;
    contested) ;;
    *) set_flag "$WORKER/turn" false && free_since='' ;;
    esac
}
take_turn() { # `switch`, `restart`, or nothing if the worker needs no turn
    if [ -e "$WORKER/leaving" ] || [ ! -e /tmp/health/serving ]; then return; fi
    if [ -n "$1" ]; then
        await_turn "$1"
    else
        set_flag "$WORKER/turn" false
        free_since='' switching_since='' stuck_workers=''
    fi
}
has_no_traffic() {
    [ -e "$WORKER/drained" ] || [ ! -e "$WORKER/generation" ]
}
