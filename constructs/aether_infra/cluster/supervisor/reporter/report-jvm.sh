# Tell the CLI whether a member of the cluster has the repairs: see `applications/node_jvms.py`.
#
# The key `jvm.ID` outlives the process, and the next one may have an older supervisor. So the value starts with the
# time of the node's lifecycle state, which every process sets anew.
#
# Reads: API_CONFIG API_CONFIG_OVERRIDES API_LIFECYCLES API_STATUS KEY_JVM MANAGEMENT_PORT NODE_ID PROBE_INTERVAL
#   WGET_KEY_FILE WRITE_TIMEOUT is_core jvm_report members voter_hosts
# Sets: nothing

# Sets `report_host`. A forwarding worker cannot write, so it uses a core node.
find_report_host() {
    report_host=127.0.0.1
    if [ "$is_core" = yes ]; then return; fi
    for report_host in $voter_hosts; do
        if is_serving "$report_host"; then return; fi
    done
    return 1
}
change_jvm_key() { # path, options of wget
    jvm_url=http://$report_host:$MANAGEMENT_PORT$1
    shift
    WGETRC=$WGET_KEY_FILE-operator request "$WRITE_TIMEOUT" -t 1 "$@" "$jvm_url" >/dev/null 2>&1
}
# Each worker has a new id, so their keys would accumulate.
remove_former_workers() {
    read_status "$report_host" || return
    for id in $(printf '%s\n' "$reported_keys" | cut -f 1 | sed -n "s/^$KEY_JVM\.//p"); do
        has_line "$members" "$id" || has_line "$(core_ids)" "$id" || change_jvm_key "$API_CONFIG/$KEY_JVM.$id" --method DELETE
    done
}
write_jvm_key() {
    # A worker without a given id gets a new one for each process, after the reporter has started.
    jvm_id=${NODE_ID:-$(get 127.0.0.1 "$API_STATUS" | json_get nodeId)}
    [ -n "$jvm_id" ] || return
    find_report_host && response=$(get "$report_host" "$API_LIFECYCLES") || return
    time=$(printf %s "$response" | json_rows | awk -v node="$jvm_id" -f lifecycle-time.awk)
    jvm_value="$time $jvm_report"
    response=$(get "$report_host" "$API_CONFIG_OVERRIDES") && reported_keys=$(printf %s "$response" | json_rows) || return
    if [ "$(printf '%s\n' "$reported_keys" | select_rows "$KEY_JVM.$jvm_id")" = "$jvm_value" ]; then return; fi
    ! is_any_node_starting || return
    if [ "$is_core" = no ]; then remove_former_workers; fi
    change_jvm_key "$API_CONFIG" --header 'Content-Type: application/json' \
        --post-data "{\"key\":\"$KEY_JVM.$jvm_id\",\"value\":\"$jvm_value\"}"
}
report_jvm() {
    is_in_cluster && [ ! -e /tmp/writes-failing ] && describe_jvm || return
    jvm_state="$jvm_report $(date -r /tmp/joined-once +%s)"
    [ "$jvm_state" != "$reported_jvm_state" ] || [ "$(seconds_since "$jvm_reported_at")" -ge "$PROBE_INTERVAL" ] || return
    write_jvm_key && reported_jvm_state=$jvm_state jvm_reported_at=$(now)
}
