# Tell the CLI whether a core node has the repairs, and how much of its heap it uses: see `applications/node_jvms.py`.
#
# The key `archives.ID` outlives the process, and the next process may lack the repairs. So the value starts with the
# time of the node's lifecycle state, which each process sets anew. The time also dates `heap.ID`, which is set first.
#
# Reads: API_LIFECYCLES KEY_ARCHIVES KEY_HEAP NODE_ID PROBE_INTERVAL SUPERVISOR jvm_report used_heap_mib
# Sets: nothing

write_jvm_report() {
    response=$(get 127.0.0.1 "$API_LIFECYCLES") || return
    since=$(printf %s "$response" | json_rows | awk -v node="$NODE_ID" -f "$SUPERVISOR/reporter/lifecycle-time.awk")
    read_overrides || return
    if [ -n "$used_heap_mib" ] && [ "$(override "$KEY_HEAP.$NODE_ID")" != "$used_heap_mib" ]; then
        ! is_any_node_starting && write_override "$KEY_HEAP.$NODE_ID" "$used_heap_mib" || return
    fi
    if [ "$(override "$KEY_ARCHIVES.$NODE_ID")" = "$since $jvm_report" ]; then return; fi
    ! is_any_node_starting && write_override "$KEY_ARCHIVES.$NODE_ID" "$since $jvm_report"
}
report_jvm() {
    is_in_cluster && [ ! -e /tmp/writes-failing ] && describe_jvm || return
    read_used_heap
    jvm_state="$jvm_report $used_heap_mib $(date -r /tmp/joined-once +%s)"
    [ "$jvm_state" != "$reported_jvm_state" ] || [ "$(seconds_since "$jvm_reported_at")" -ge "$PROBE_INTERVAL" ] || return
    write_jvm_report && reported_jvm_state=$jvm_state jvm_reported_at=$(now)
}
