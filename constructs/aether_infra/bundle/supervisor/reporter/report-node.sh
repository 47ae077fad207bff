# The reporter: tell the log, Prometheus and the CLI how the node is doing, also while it waits or restarts.
#
# The CLI reaches only the management API, so it reads the keys `problems.ID`, `restarts.ID` and `serving.ID`.
#
# Reads: DRAIN_CHECKS INTERVAL_SECONDS KEY_PROBLEMS KEY_RESTARTS KEY_SERVING KNOWN_PROBLEMS NODE_ID
#   PROBLEM_INTERVAL PROBLEM_LOG_INTERVAL REPORT_INTERVAL history is_core probed_at problem problems
# Sets: history problem problems

list_problems() { # sets `problems`
    problems=''
    for problem in $KNOWN_PROBLEMS; do
        if [ -e "/tmp/health/$problem" ]; then problems=$problems${problems:+ }$problem; fi
    done
}
# While writes fail, `status` reads the problems from the recent log, so they are logged again every minute.
log_problems() {
    last_problems=$problems
    list_problems
    if [ "$problems" = "$last_problems" ]; then
        [ -n "$problems" ] && [ "$(seconds_since "$logged_at")" -ge "$PROBLEM_LOG_INTERVAL" ] || return
    fi
    logged_at=$(now)
    log "problems: ${problems:--}"
}
# Only changes are written, because a write can disturb a node that is starting.
write_reports() {
    [ "$is_core" = yes ] && [ -e /tmp/connected ] || return
    history=''
    join_time=$(date -r /tmp/joined-once +%s 2>/dev/null)
    if [ -s /tmp/restarts ]; then history=$(tr -c ' !#-[]-~' ';' </tmp/restarts); fi
    # `probed_at` is part of the comparison, so that the cluster's keys are checked again after each test write.
    if [ "$problems $history $join_time $probed_at" = "$last_reports" ]; then return; fi
    ! is_any_node_starting && read_overrides || return
    if [ -n "$problems" ] || [ -n "$(override "$KEY_PROBLEMS.$NODE_ID")" ]; then
        set_override "$KEY_PROBLEMS.$NODE_ID" "${problems:--}" || return
    fi
    if [ -n "$history" ]; then set_override "$KEY_RESTARTS.$NODE_ID" "${history%;}" || return; fi
    if [ -n "$join_time" ]; then
        [ -e /tmp/health/serving ] && set_override "$KEY_SERVING.$NODE_ID" $((join_time + DRAIN_CHECKS * INTERVAL_SECONDS)) || return
    fi
    last_reports="$problems $history $join_time $probed_at"
}
report_node() {
    while :; do
        resume_main_process
        find_problems
        if includes guard-port.sh; then guard_port; fi
        if includes compare-state.sh; then compare_state; fi
        measure_cpu
        publish_metrics
        log_problems
        if includes report-jvm.sh; then report_jvm; fi
        write_reports
        if includes probe-writes.sh; then probe_writes; fi
        if includes forget-workers.sh; then forget_vanished_workers; fi
        remove_unused_jars
        case $problems in
        '' | heap | metrics-agent | 'heap metrics-agent') pause "$REPORT_INTERVAL" ;;
        *) pause "$PROBLEM_INTERVAL" ;;
        esac
    done
}
