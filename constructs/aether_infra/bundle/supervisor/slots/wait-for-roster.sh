# A slot without a process: wait until all slots can form a cluster, and let a rollout continue meanwhile.
#
# Reads: DEPARTURE_FILE JOIN_TIMEOUT SLOT_COPY_SECONDS SLOT_GATE_SECONDS SLOT_POLL_SECONDS has_started ids responding
#   running same same_stopping slot survivors total
# Sets: NODE_ID formed_early has_started is_rolling roster

log_waiting() { # the output of decide_waiting
    if [ "$1" = degraded ]; then
        report_unready "the cluster is degraded: this node cannot rejoin. To repair it, run aether-infra restart --all"
    else
        report_unready "waiting for the other core nodes: $same of $total are waiting with the same settings"
    fi
}
# Copies the applications while a quorum runs, which replacing the next slot may end. Returns 1 if the copy fails.
copy_while_possible() { # time
    if ! is_quorum "$running" "$total"; then return; fi
    if [ -e /tmp/joined ] && [ $(($1 - copied_at)) -lt "$SLOT_COPY_SECONDS" ]; then return; fi
    copied_at=$1
    copy_applications
}
# Returns 0 if the rollout may replace the next slot. Only the last slot blocks the rollout, until the cluster has
# formed. A stopping slot with the same settings also blocks it, because that slot is about to form the cluster.
may_rollout_continue() { # seconds that the slot has waited, seconds that it must wait
    ! misses_peers $((responding - 1)) && [ "$has_started" = no ] && [ "$same_stopping" = 0 ] && [ "$1" -ge "$2" ]
}
is_ready_while_waiting() { # the output of decide_waiting
    [ -e /tmp/joined ] && [ "$1" = wait ]
}
commit_to_roster() {
    rm -f /tmp/health/ready
    forget_note "$DEPARTURE_FILE"
    roster=$ids formed_early=no has_started=yes is_rolling=no
    if [ "$survivors" -gt 0 ]; then formed_early=yes; fi
    publish_slot starting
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
        log_waiting "$decision"
        if copy_while_possible "$time"; then gate_seconds=$SLOT_GATE_SECONDS; else gate_seconds=$JOIN_TIMEOUT; fi
        if may_rollout_continue $((time - waiting_since)) "$gate_seconds"; then touch /tmp/joined; fi
        set_flag /tmp/health/ready is_ready_while_waiting "$decision"
        supervise_for "$SLOT_POLL_SECONDS"
    done
    commit_to_roster
}
