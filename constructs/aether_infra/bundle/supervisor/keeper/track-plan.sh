# Remember earlier plans, to report applications that make no progress, and to repeat no action too soon.
#
# Reads: API_CONFIG FAST_INTERVAL KEY_STALLED RETRY_INTERVAL SUPERVISOR planned_since
# Sets: planned_since

planned_since=''  # a line `APPLICATION TIME` for each application of the last plan
recent_actions='' # a line `TIME ACTION` for each action that is too recent to be repeated

list_overdue() {
    overdue_at=$(($(now) - RETRY_INTERVAL))
    echo "$planned_since" | while read -r application time; do
        if [ -n "$time" ] && [ "$time" -le "$overdue_at" ]; then echo "overdue $application"; fi
    done
}
report_stalled() { # `APPLICATION REASON;...`, for `aether-infra status`
    if [ "$1" = "$(override "$KEY_STALLED")" ]; then return; fi
    log "stalled: ${1:-nothing}"
    if [ -n "$1" ]; then write_override "$KEY_STALLED" "$1"; else delete_resource "$API_CONFIG/$KEY_STALLED"; fi
}
track_plan() { # plan
    report_stalled "$(printf '%s\n' "$(list_overdue)" "$1" | awk -f "$SUPERVISOR/keeper/stalled-applications.awk")"
    planned_since=$(printf '%s\n' "$planned_since" - "$1" |
        awk -v time="$(now)" -f "$SUPERVISOR/keeper/planned-since.awk")
}
forget_plans() {
    planned_since=''
}

expire_actions() {
    recent_actions=$(echo "$recent_actions" |
        awk -v time="$(now)" -v slow="$RETRY_INTERVAL" -v fast=$((2 * FAST_INTERVAL)) \
            -f "$SUPERVISOR/keeper/recent-actions.awk")
}
is_recent_action() { # a line of the plan
    has_line "$(echo "$recent_actions" | cut -d ' ' -f 2-)" "$1"
}
remember_action() { # a line of the plan
    recent_actions=$(printf '%s\n' "$recent_actions" "$(now) $1")
}
forget_actions() {
    recent_actions=''
}
