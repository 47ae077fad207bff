# The keeper of a core node's applications. Every core node saves the record; the leader applies it.
#
# /tmp/kept  exists once the keeper has completed its first round for the current Java process
#
# Reads: API_BLUEPRINTS API_CONFIG API_CONFIG_OVERRIDES API_SLICES FAST_INTERVAL FULL_ROUND_INTERVAL INTERVAL_SECONDS
#   KEY_CHECKED KEY_DESIRED KEY_EXPIRED KEY_LOCK KEY_NODE KEY_PROBE NODE_ID RECORD_POLLS RECORD_POLL_INTERVAL UNLOCKED
#   expired_locks is_changing java lagging_since leader locks members own_address planned_since record record_copy saved
#   storage uploaded_by
# Sets: is_changing last_locks

last_leader='' is_changing=no has_seen_lock=no
# Aether lists this variable among its settings, which tells the CLI to wait for the keepers' reports: see `ledger.py`.
export AETHER_INFRA_KEEPER=true

# Deletes a lock only after writing KEY_EXPIRED, from which its holder learns that it has lost the lock: see `lock.py`.
remove_expired_locks() {
    for lock_key in $expired_locks; do
        log "removing the expired lock of an interrupted deployment"
        set_override "$KEY_EXPIRED" "$lock_key" || return
        delete_resource "$API_CONFIG/$lock_key" || true
    done
}
lead_applications() { # the ids of the connected nodes, their reports
    if is_settled "$record" "$2"; then
        converge_applications "$1"
    else
        is_changing=yes
        track_plan 'wait * for a quorum of the core nodes to report their saved applications'
    fi
}
# Runs one round on a core node that is connected to its cluster. Sets `is_changing` if the next round is due soon.
keep_applications() { # the leader's id, the ids of the connected nodes
    is_changing=no
    if [ "$1" != "$last_leader" ]; then
        # Nobody can renew a lock during an election, so the lifetime of each lock starts again.
        last_leader=$1 last_locks=''
        forget_plans
    fi
    read_overrides || return
    if [ "$1" = "$NODE_ID" ]; then remove_expired_locks || return; fi
    exchange_record || return
    if [ -n "$locks" ]; then
        is_changing=yes has_seen_lock=yes
        forget_plans
        forget_actions
        return
    fi
    reports=$(for id in $2; do override "$KEY_NODE.$id"; done)
    if [ "$saved" = "$record" ] && is_settled "$record" "$reports"; then
        maintain_jars "$record"
        if [ "$has_seen_lock" = no ] || retire_failed_jars "$record"; then has_seen_lock=no && touch "$UNLOCKED"; fi
    fi
    repeat_record "$record" "$reports"
    if [ "$1" = "$NODE_ID" ]; then lead_applications "$2" "$reports"; fi
}

# Prints the inputs of a round, without the keys of the test writes, which change all the time.
read_keeper_inputs() {
    response=$(get_all "$API_CONFIG_OVERRIDES" "$API_BLUEPRINTS" "$API_SLICES") || return
    read_record_copy
    printf %s "$record_copy" "$response" | sed -E "s/\"($KEY_PROBE|$KEY_CHECKED)[^,]*//g"
}
has_nothing_to_do() {
    [ "$is_changing" = no ] && [ "$storage" = ok ] && can_save && [ "$uploaded_by" = "$java" ] && [ -n "$own_address" ] &&
        [ -z "$planned_since" ] && [ -z "$lagging_since" ] && [ -e /tmp/all-connected ] &&
        [ "$(seconds_since "$kept_at")" -lt "$FULL_ROUND_INTERVAL" ]
}
run_keeper_round() {
    avoid_hung_disk
    last_inputs=$keeper_inputs
    keeper_inputs=$(read_keeper_inputs) && [ "$keeper_inputs" = "$last_inputs" ] && has_nothing_to_do && return
    if read_status 127.0.0.1 && keep_applications "$leader" "$members"; then kept_at=$(now); else kept_at=0; fi
    set_flag /tmp/kept true
}
keep_node_applications() {
    while :; do
        if [ -e /tmp/connected ] && [ ! -e /tmp/writes-failing ]; then
            run_keeper_round
        else
            is_changing=yes
        fi
        if [ -e /tmp/joined-once ]; then await_next_round; else pause "$FAST_INTERVAL"; fi
    done
}

# Pauses until the next round, or until a deployment takes its lock, because the CLI waits for the nodes to save.
pause_until_locked() {
    paused_seconds=$FAST_INTERVAL
    while pause "$FAST_INTERVAL" && [ "$paused_seconds" -lt "$INTERVAL_SECONDS" ]; do
        response=$(get 127.0.0.1 "$API_CONFIG_OVERRIDES") || return
        if has_json_key "$response" "$KEY_LOCK."; then return; fi
        paused_seconds=$((paused_seconds + FAST_INTERVAL))
    done
}
# Pauses until the record changes, for at most FAST_INTERVAL. A whole round would cost too much at this polling rate.
pause_until_recorded() {
    polls=0
    while [ $((polls += 1)) -le "$RECORD_POLLS" ] && pause "$RECORD_POLL_INTERVAL"; do
        response=$(get 127.0.0.1 "$API_CONFIG_OVERRIDES") || return
        case $response in
        *"\"$KEY_DESIRED\":\"$record\""*) ;;
        *"\"$KEY_DESIRED\":"*) return ;;
        esac
    done
}
await_next_round() {
    if [ -n "$locks" ] && [ -e /tmp/connected ]; then
        pause_until_recorded
    elif [ "$is_changing" = yes ]; then
        pause "$FAST_INTERVAL"
    else
        pause_until_locked
    fi
}
