# Tell the CLI whether a core node has the repairs: see `applications/node_jvms.py`.
#
# The key `archives.ID` outlives the process, and the next one may lack the repairs. So the value starts with
# the time of the node's lifecycle state, which every process sets anew.
#
# Reads: API_LIFECYCLES KEY_ARCHIVES NODE_ID PROBE_INTERVAL SUPERVISOR jvm_report
# Sets: nothing

write_jvm_report() {
    response=$(get 127.0.0.1 "$API_LIFECYCLES") || return
    since=$(printf %s "$response" | json_rows | awk -v node="$NODE_ID" -f "$SUPERVISOR/reporter/lifecycle-time.awk")
    read_overrides || return
    if [ "$(override "$KEY_ARCHIVES.$NODE_ID")" = "$since $jvm_report" ]; then return; fi
    ! is_any_node_starting && write_override "$KEY_ARCHIVES.$NODE_ID" "$since $jvm_report"
}
report_jvm() {
    is_in_cluster && [ ! -e /tmp/writes-failing ] && describe_jvm || return
    jvm_state="$jvm_report $(date -r /tmp/joined-once +%s)"
    [ "$jvm_state" != "$reported_jvm_state" ] || [ "$(seconds_since "$jvm_reported_at")" -ge "$PROBE_INTERVAL" ] || return
    write_jvm_report && reported_jvm_state=$jvm_state jvm_reported_at=$(now)
}
