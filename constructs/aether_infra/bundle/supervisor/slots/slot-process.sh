# Start, watch and stop the process of a slot.
#
# Reads: CLUSTER_PEERS INTERVAL_SECONDS NODE_ID PREVIOUS_NODE_TIMEOUT REJOIN_SECONDS SLOT_NOTICE_SECONDS
#   SLOT_POLL_SECONDS SLOT_ROLLOUT_SECONDS SLOT_STOP_SECONDS START_STAGGER api formed_early gone health java origin
#   reason roster running slot slot_peers slot_state started_at terminating total
# Sets: CLUSTER_PEERS api core_peers formed_early health is_rolling observations origin reason started_at

# The versions of Aether that need REJOIN_SECONDS lose a connection that two nodes open at the same moment.
wait_for_previous_slot() { # its host
    for _ in $(seq "$PREVIOUS_NODE_TIMEOUT"); do if is_live "$1"; then break; fi; supervise_for 1; done
    supervise_for "$START_STAGGER"
}
start_process() {
    CLUSTER_PEERS='' rest=$roster, before=''
    for peer in $slot_peers; do
        CLUSTER_PEERS=$CLUSTER_PEERS${CLUSTER_PEERS:+,}${rest%%,*}:${peer#*:} rest=${rest#*,}
        if [ "${peer%%:*}" = "$slot" ] && [ -n "$before" ] && [ "$REJOIN_SECONDS" != 0 ]; then
            wait_for_previous_slot "${before%:*}"
        fi
        before=${peer#*:}
    done
    core_peers=$(echo "$CLUSTER_PEERS" | tr , '\n')
    export NODE_ID CLUSTER_PEERS PEERS="$CLUSTER_PEERS" GENESIS_VOTERS="$roster"
    write_settings
    log_once "starting as $NODE_ID with the core nodes $roster"
    launch_node "$@"
}

advance_join() {
    if [ "$health" = healthy ] && [ "$slot_state" = starting ]; then
        publish_slot running
        log "the node has joined its cluster"
        if [ "$api" = unknown ]; then touch /tmp/slot-restored; fi
    fi
    if [ "$slot_state" = running ] && [ "$api" = supported ] && [ "$has_keeper" != yes ]; then
        start_part keeper keep_slot_applications
        has_keeper=yes
    fi
    if [ -e /tmp/slot-restored ]; then touch /tmp/joined /tmp/joined-once; fi
}
# Clients keep reaching the applications while the cluster elects another leader.
should_slot_serve() {
    [ -e /tmp/joined-once ] && { [ "$health" = healthy ] || [ "$health" = leaderless ]; }
}
describe_health() {
    case $health in
    down) if [ -n "$api" ]; then echo 'Aether does not respond'; else echo 'Aether is starting'; fi ;;
    leaderless) echo 'the core nodes have no leader' ;;
    healthy) echo 'it is waiting for its applications' ;;
    *) echo 'Aether has no quorum' ;;
    esac
}
# Returns when the process must stop, and sets `reason`.
watch_process() {
    started_at=$(now) api='' health=down observations=''
    healthy_at=$started_at
    while is_node_running; do
        observe_process
        count_slots "$(read_slots)"
        time=$(now)
        if [ "$health" = healthy ]; then healthy_at=$time; fi
        if [ $((time - started_at)) -ge "$SLOT_ROLLOUT_SECONDS" ]; then formed_early=no; fi
        if [ "$formed_early" = yes ] && [ "$terminating" -gt 0 ]; then is_rolling=yes; fi
        reason=$(decide_running $((time - healthy_at)))
        if [ -n "$reason" ]; then
            observations=" [health:$health running:$running gone:$gone slots:$total]"
            return
        fi
        advance_join
        serve_if should_slot_serve
        set_flag /tmp/health/ready [ -e /tmp/health/serving ]
        set_flag /tmp/connected [ "$health" = healthy ]
        report_readiness describe_health
        if [ -e /tmp/joined-once ] && [ "$formed_early" = no ]; then supervise_for "$INTERVAL_SECONDS"; else supervise_for "$SLOT_POLL_SECONDS"; fi
    done
    wait "$java"
    reason=$(describe_exit $?)
    # The container exits only if Java never responded. Otherwise the cause may just be that the cluster failed to form.
    if [ -z "$api" ] && [ -e /tmp/failure ]; then
        record_restart "$reason"
        report_failure "$reason"
        exit 1
    fi
}

stop_process() { # seconds for load balancers to notice
    leave_load_balancer
    stop_parts keeper
    if [ "$slot_state" = running ] || [ "$origin" != new ]; then origin=survivor; fi
    if must_form_again; then
        origin=retry-0
        touch /tmp/joined # ECS would replace the task before the cluster has formed again
    fi
    update_drain
    sleep "$1"
    publish_slot stopping
    stop_node "$SLOT_STOP_SECONDS"
    has_keeper=no
    rm -f /tmp/joined-once /tmp/slot-restored
}
terminate_slot() {
    trap '' TERM
    if [ -z "$java" ]; then exit 143; fi
    publish_slot terminating
    record_departure
    record_stop
    if [ "$formed_early" = yes ] && [ "$DRAIN_SECONDS" -lt "$SLOT_NOTICE_SECONDS" ]; then DRAIN_SECONDS=$SLOT_NOTICE_SECONDS; fi
    stop_process "$DRAIN_SECONDS"
    exit 143
}
