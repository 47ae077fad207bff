# Supervise a slot: a node whose every process needs a new id.
#
# The health port publishes one line as /slot: STATE ID FINGERPRINT ORIGIN ROSTER.
#   STATE        waiting (no process), starting, running, terminating (the platform stops the slot) or stopping
#   FINGERPRINT  a hash of the image and the settings, so that a rollout forms the cluster only after its last slot
#   ORIGIN       new; survivor if this supervisor has run a node of an earlier cluster; or retry-0 if it has left that
#                cluster because a rollout continued after the formation
#   ROSTER       the ids of all core nodes, once this slot has committed to them
# An id joins one roster only, and a roster needs all slots. So two clusters can never run at the same time.
#
# Reads: API_CONFIG_OVERRIDES API_EARLIER_CONFIG_OVERRIDES API_PROBE API_STATUS CLUSTER_PEERS CORE_MAX DEPARTURE_FILE
#   FAST_INTERVAL HEALTH_PORT INTERVAL_SECONDS JOIN_TIMEOUT MANAGEMENT_PORT NODE_ID PREVIOUS_NODE_TIMEOUT
#   READINESS_PATH REJOIN_SECONDS REQUEST_TIMEOUT SLOT_VARIABLES START_SECONDS START_STAGGER UNKNOWN_API_TIMEOUT
#   WGET_KEY_FILE fingerprint has_started is_core is_retiring java keeper origin others reason record slot slot_peers
# Sets: CLUSTER_PEERS NODE_ID has_started java keeper origin overrides reason record

SLOT_POLL_SECONDS=3
SLOT_GATE_SECONDS=20                           # a slot that can form the cluster does so within this time
SLOT_MIXED_SECONDS=600                         # after this time without progress, a rollout counts as abandoned
SLOT_ROLLOUT_SECONDS=900                       # the rest of a rollout follows a formation within this time
SLOT_UNHEALTHY_SECONDS=$((START_SECONDS + 60)) # a process that is not healthy for this long is replaced
SLOT_STOP_SECONDS=45                           # Aether halts itself after 30 s
SLOT_COPY_SECONDS=30
SLOT_NOTICE_SECONDS=25                         # the other slots read a new state within this time

publish_slot() { # state
    slot_state=$1
    echo "$1 $NODE_ID $fingerprint $origin $roster" >/tmp/slot && mv /tmp/slot /tmp/health/slot
}
draw_id() {
    echo "$1-r$(od -An -N4 -tx1 /dev/urandom | tr -d ' \n')"
}
slot_fingerprint() {
    # The heap follows from the memory of the VM, which differs slightly between VMs of one type.
    {
        for name in $SLOT_VARIABLES; do (exec_with_environment printenv "$name"); done | sed 's/-Xmx[0-9]*m//'
        cat /tmp/aether.toml
        cksum /app/aether-node.jar
    } 2>/dev/null | sha256sum | cut -c 1-12
}

# Observe

read_slots() { # one line for each core slot, empty if it does not respond
    for peer in $slot_peers; do
        if [ "${peer%%:*}" = "$slot" ]; then
            cat /tmp/health/slot
        else
            peer=${peer#*:}
            request "$REQUEST_TIMEOUT" "http://${peer%:*}:$HEALTH_PORT/slot" 2>/dev/null | head -n 1 | grep . || echo
        fi
    done
}
count_slots() { # the output of read_slots
    ids='' total=0 responding=0 waiting=0 same=0 running=0 gone=0 survivors=0 terminating=0 same_running=0 offered=''
    same_stopping=0 is_retry_requested=no
    while read -r its_state its_id its_fingerprint its_origin its_roster; do
        total=$((total + 1)) ids=$ids${ids:+,}${its_id:--}
        if [ -z "$its_id" ]; then continue; fi
        responding=$((responding + 1))
        if [ "$its_origin" != new ]; then survivors=$((survivors + 1)); fi
        if [ "$its_state" = running ]; then running=$((running + 1)); fi
        if [ "$its_state" = terminating ]; then terminating=$((terminating + 1)); fi
        case $its_state in starting | running) offered=$its_roster ;; esac
        if [ "$its_state" = waiting ]; then waiting=$((waiting + 1)); fi
        if [ "$its_fingerprint" = "$fingerprint" ]; then
            case $its_state in
            waiting) same=$((same + 1)) ;;
            running) same_running=$((same_running + 1)) ;;
            stopping) same_stopping=$((same_stopping + 1)) ;;
            esac
        fi
        # A slot that does not respond may only be unreachable. It is gone once it says so itself.
        case ,$roster, in
        *,"$its_id",*) if [ "$its_state" != stopping ] && [ "${its_roster:-$roster}" = "$roster" ]; then continue; fi ;;
        esac
        gone=$((gone + 1))
        case $its_origin in retry-*) is_retry_requested=yes ;; esac
    done <<END
$1
END
    # Command substitution drops the empty lines at the end.
    while [ "$total" -lt "$CORE_MAX" ]; do total=$((total + 1)) ids=$ids,-; done
}
# A later release may keep a probe but move the status. Its nodes would look leaderless, and be restarted.
recognize_api() {
    get 127.0.0.1 "$API_PROBE" >/dev/null || return
    ! WGETRC=$WGET_KEY_FILE request "$REQUEST_TIMEOUT" -S "http://127.0.0.1:$MANAGEMENT_PORT$API_STATUS" 2>&1 |
        grep -q 'HTTP/[0-9.]* 404'
}
observe_process() { # sets `health`: down, unknown-api (live, but not ready), unready, leaderless or healthy
    health=down
    if ! is_live 127.0.0.1; then return; fi
    if [ "$api" != supported ]; then
        if recognize_api; then api=supported; else api=unknown; fi
    fi
    if [ "$api" = unknown ]; then
        health=unknown-api
        if ! get 127.0.0.1 "$READINESS_PATH" >/dev/null && [ "$is_core" = yes ]; then return; fi
        # A busy node may miss the first probes.
        if [ $(($(now) - started_at)) -lt "$UNKNOWN_API_TIMEOUT" ]; then return; fi
        log_once "the node has an unknown management API: using its health checks only, and never restarting it"
        health=healthy
        return
    fi
    health=unready
    if [ "$is_core" = yes ] && ! get 127.0.0.1 "$READINESS_PATH" >/dev/null; then return; fi
    health=leaderless
    if response=$(get 127.0.0.1 "$API_STATUS") && [ "$(printf %s "$response" | json_get leader)" != none ]; then
        health=healthy
    fi
}

# Decide. These functions only read variables.

decide_waiting() { # seconds since an id has changed; prints start, degraded or wait
    if [ "$is_core" = no ]; then
        if [ "$running" -gt $((total / 2)) ]; then echo start; else echo wait; fi
    elif [ "$is_retiring" = yes ]; then
        echo wait
    elif [ "$offered" = "$ids" ] || [ "$same" = "$total" ]; then
        echo start
    elif [ "$waiting" = "$total" ] && [ "$1" -ge "$SLOT_MIXED_SECONDS" ]; then
        echo start
    elif [ "$same_running" -gt $((total / 2)) ]; then
        echo degraded
    else
        echo wait
    fi
}
# A change that the fingerprint lacks, such as the VM type, lets the cluster form in the middle of its rollout. Slots look
# at different moments, so the first one that notices decides for all.
must_form_again() {
    [ "$is_retry_requested" = yes ] || { [ "$is_rolling" = yes ] && [ "$same" -gt 0 ]; }
}
decide_running() { # seconds since it was last healthy; prints why the process must stop
    if must_form_again; then
        echo "a rollout has replaced another core node"
    elif [ "$gone" -gt $((total / 2)) ]; then
        echo "the cluster has lost its quorum"
    elif [ "$is_core" = yes ] && [ "$slot_state" = starting ] && [ "$gone" -gt 0 ] && [ "$running" -le $((total / 2)) ]; then
        echo "another core node stopped before the cluster had formed"
    elif [ "$1" -ge "$SLOT_UNHEALTHY_SECONDS" ] && [ "$api" != unknown ]; then
        echo "it has not been healthy for $1 seconds"
    fi
}

# Act

copy_applications() ( # A slot without a volume would otherwise enter the next cluster empty.
    is_copied=no
    for source in $others; do
        # During an upgrade, the cluster still has the API of an earlier release.
        for overrides_path in $API_CONFIG_OVERRIDES $API_EARLIER_CONFIG_OVERRIDES; do
            response=$(get "$source" "$overrides_path") && break
        done || continue
        overrides=$(printf %s "$response" | json_rows)
        record=$(override desired)
        if [ "$(generation_of "$record")" -le "$(generation_of "$(read_saved_record)")" ] || save_record "$record"; then
            is_copied=yes
        fi
    done
    [ "$is_copied" = yes ]
)
is_restored() {
    read_overrides && slice_facts=$(observe_slices) || return
    desired=$(newest_record)
    if [ -z "$desired" ]; then return; fi
    [ "$(override applied)" = "$(generation_of "$desired")" ] &&
        ! printf '%s\n' "$(wanted_slices "$desired")" "$slice_facts" | assess_applications | grep -q ' 0$'
}
# Runs in the background. Creates /tmp/slot-restored once the applications run, or have had their time to start.
keep_slot_applications() {
    joined_at=$(now)
    while :; do
        if [ "$is_core" = yes ] && status=$(get 127.0.0.1 "$API_STATUS"); then
            keep_applications "$(echo "$status" | json_get leader)" "$(echo "$status" | json_get 'cluster nodes * id')"
        fi
        if [ -e /tmp/slot-restored ]; then
            await_next_round
        else
            if is_restored || [ $(($(now) - joined_at)) -ge "$JOIN_TIMEOUT" ]; then touch /tmp/slot-restored; fi
            pause "$FAST_INTERVAL"
        fi
    done
}
wait_for_roster() {
    roster='' previous_ids='' copied_at=0 waiting_since=$(now)
    NODE_ID=$(draw_id "$slot")
    publish_slot waiting
    while :; do
        count_slots "$(read_slots)"
        time=$(now)
        if [ "$ids" != "$previous_ids" ]; then previous_ids=$ids changed_at=$time; fi
        decision=$(decide_waiting $((time - changed_at)))
        if [ "$decision" = start ]; then break; fi
        if [ "$decision" = degraded ]; then
            log_once "the cluster is degraded: this node cannot rejoin. To repair it, run aether-infra restart --all"
        else
            log_once "waiting for the other core nodes: $same of $total are waiting with the same settings"
        fi
        gate_seconds=$SLOT_GATE_SECONDS
        if [ "$is_core" = yes ] && [ "$running" -gt $((total / 2)) ] &&
            { [ ! -e /tmp/joined ] || [ $((time - copied_at)) -ge "$SLOT_COPY_SECONDS" ]; }; then
            # Replacing the next slot may end the quorum, and with it the last chance to copy.
            copy_applications || gate_seconds=$JOIN_TIMEOUT
            copied_at=$time
        fi
        # A rollout must continue with the next slot. Only the last slot blocks it, until the cluster has formed.
        # Slots that stop with the same settings are about to form it.
        if ! misses_peers $((responding - 1)) && [ "$has_started" = no ] && [ "$same_stopping" = 0 ] &&
            [ $((time - waiting_since)) -ge "$gate_seconds" ]; then
            touch /tmp/joined
        fi
        is_ready=no
        if [ -e /tmp/joined ] && [ "$decision" = wait ] && [ "$is_core" = yes ]; then is_ready=yes; fi
        set_flag /tmp/health/ready [ "$is_ready" = yes ]
        pause "$SLOT_POLL_SECONDS"
    done
    rm -f /tmp/health/ready
    roster=$ids formed_early=no has_started=yes is_rolling=no
    rm -f "$DEPARTURE_FILE"
    if [ "$is_core" = no ]; then roster=$offered; elif [ "$survivors" -gt 0 ]; then formed_early=yes; fi
    publish_slot starting
}
start_process() {
    CLUSTER_PEERS='' rest=$roster, before=''
    for peer in $slot_peers; do
        CLUSTER_PEERS=$CLUSTER_PEERS${CLUSTER_PEERS:+,}${rest%%,*}:${peer#*:} rest=${rest#*,}
        # Releases that need REJOIN_SECONDS lose connections that two nodes open at the same moment.
        if [ "${peer%%:*}" = "$slot" ] && [ -n "$before" ] && [ "$REJOIN_SECONDS" != 0 ]; then
            for _ in $(seq "$PREVIOUS_NODE_TIMEOUT"); do if is_live "${before%:*}"; then break; fi; pause 1; done
            pause "$START_STAGGER"
        fi
        before=${peer#*:}
    done
    export NODE_ID CLUSTER_PEERS PEERS="$CLUSTER_PEERS" GENESIS_VOTERS="$roster"
    write_settings
    log_once "starting as $NODE_ID with the core nodes $roster"
    exec_node "$@" &
    java=$!
}
watch_process() {
    started_at=$(now) api=''
    healthy_at=$started_at
    while kill -0 "$java" 2>/dev/null; do
        observe_process
        count_slots "$(read_slots)"
        time=$(now)
        if [ "$health" = healthy ]; then healthy_at=$time; fi
        if [ $((time - started_at)) -ge "$SLOT_ROLLOUT_SECONDS" ]; then formed_early=no; fi
        if [ "$formed_early" = yes ] && [ "$terminating" -gt 0 ]; then is_rolling=yes; fi
        reason=$(decide_running $((time - healthy_at)))
        if [ -n "$reason" ]; then return; fi
        if [ "$health" = healthy ] && [ "$slot_state" = starting ]; then
            publish_slot running
            log "the node has joined its cluster"
            if [ "$api" = unknown ]; then touch /tmp/slot-restored; fi
        fi
        if [ "$slot_state" = running ] && [ "$api" = supported ] && [ -z "$keeper" ]; then
            keep_slot_applications &
            keeper=$!
        fi
        if [ -e /tmp/slot-restored ]; then touch /tmp/joined /tmp/joined-once; fi
        # Clients keep reaching the applications while the cluster elects another leader.
        is_ready=no
        case $health in healthy | leaderless) [ ! -e /tmp/joined-once ] || is_ready=yes ;; esac
        set_flag /tmp/health/serving [ "$is_ready" = yes ]
        set_flag /tmp/health/ready [ "$is_ready" = yes ]
        if [ -e /tmp/joined-once ] && [ "$formed_early" = no ]; then pause "$INTERVAL_SECONDS"; else pause "$SLOT_POLL_SECONDS"; fi
    done
    wait "$java"
    reason="it exited with status $?"
}
stop_process() { # seconds for load balancers to notice
    leave_load_balancer
    if [ -n "$keeper" ]; then kill "$keeper" 2>/dev/null; fi
    if [ "$slot_state" = running ] || [ "$origin" != new ]; then origin=survivor; fi
    if must_form_again; then
        origin=retry-0
        touch /tmp/joined # ECS would replace the task before the cluster has formed again
    fi
    sleep "$1"
    publish_slot stopping
    kill -TERM "$java" 2>/dev/null
    for _ in $(seq "$SLOT_STOP_SECONDS"); do if kill -0 "$java" 2>/dev/null; then sleep 1; else break; fi; done
    kill -KILL "$java" 2>/dev/null
    wait "$java" 2>/dev/null
    java='' keeper=''
    rm -f /tmp/joined-once /tmp/slot-restored
}
terminate_slot() {
    trap '' TERM
    if [ -z "$java" ]; then exit 143; fi
    publish_slot terminating
    record_departure
    if [ "$formed_early" = yes ] && [ "$DRAIN_SECONDS" -lt "$SLOT_NOTICE_SECONDS" ]; then DRAIN_SECONDS=$SLOT_NOTICE_SECONDS; fi
    stop_process "$DRAIN_SECONDS"
    exit 143
}
