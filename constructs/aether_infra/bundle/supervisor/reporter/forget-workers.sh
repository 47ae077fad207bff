# On the leader, remove the reports of standalone workers that have vanished, and list the workers that stay behind.
#
# A worker that still runs writes its report again. `cluster/worker_report.py` describes the keys.
#
# Reads: API_CONFIG API_CONFIG_OVERRIDES KEY_APPLIED KEY_DESIRED KEY_OVERDUE KEY_WORKER NODE_ID OVERDUE_TIMEOUT
#   STOPPED_WORKER_TIMEOUT SUPERVISOR TURN_TIMEOUT leader locks overrides
# Sets: nothing

list_worker_reports() { # prints `ID REPORT`
    printf '%s\n' "$overrides" | sed -n "s/^$KEY_WORKER\.//p"
}
# Prints the ids of the workers whose health port lacks their report. Another worker may have the address by now.
list_silent_workers() {
    list_worker_reports | while read -r id worker_host reported_state time _; do
        if [ "$reported_state" = stopped ] && [ "$time" -gt $(($(now) - STOPPED_WORKER_TIMEOUT)) ]; then continue; fi
        has_flag "${worker_host%%[!0-9.]*}" "$id.txt" || echo "$id" &
    done
}
are_workers_hindered() {
    [ -n "$locks" ] || [ "$(override "$KEY_APPLIED")" != "$(generation_of "$(override "$KEY_DESIRED")")" ] ||
        list_worker_reports | cut -d ' ' -f 2 | grep -qx switching || is_any_node_starting
}
# The leader lists the overdue workers, because a worker that is cut off cannot report that it is behind.
name_overdue_workers() {
    if [ -z "$late_workers" ] || are_workers_hindered; then hindered_at=$(now); fi
    late_workers=$(printf '%s\n' "$late_workers" "$overrides" |
        awk -v now="$(now)" -v unhindered="$(seconds_since "$hindered_at")" -v timeout="$OVERDUE_TIMEOUT" \
            -v longest="$TURN_TIMEOUT" \
            -f "$SUPERVISOR/generated/protocol.awk" -f "$SUPERVISOR/common/worker-reports.awk" \
            -f "$SUPERVISOR/reporter/time-workers.awk")
    overdue_workers=$(echo "$late_workers" | sed -n 's/ .* overdue$//p' | sort | tr '\n' ' ')
    named_workers=$(override "$KEY_OVERDUE")
    [ "${overdue_workers:--}" != "${named_workers:--}" ] && [ -z "$locks" ] && ! is_any_node_starting || return
    write_override "$KEY_OVERDUE" "${overdue_workers:--}"
}
forget_vanished_workers() {
    last_silent_workers=$silent_workers silent_workers=''
    [ -e /tmp/connected ] && response=$(get_all "$API_CONFIG_OVERRIDES") || return
    has_json_key "$response" "$KEY_WORKER." || return
    read_status 127.0.0.1 || return
    if [ "$leader" != "$NODE_ID" ]; then late_workers='' && return; fi
    read_overrides || return
    name_overdue_workers
    silent_workers=$(list_silent_workers)
    [ -n "$silent_workers" ] && [ -z "$locks" ] && ! is_any_node_starting || return
    for id in $silent_workers; do
        has_line "$last_silent_workers" "$id" || continue
        log "removing the report of $id, which does not respond"
        delete_resource "$API_CONFIG/$KEY_WORKER.$id"
    done
}
