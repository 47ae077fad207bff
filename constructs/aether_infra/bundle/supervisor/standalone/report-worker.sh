# Tell the manager, Prometheus and the CLI what a standalone worker runs. `cluster/worker_report.py` has the format.
#
# /tmp/health/ID.txt  has the report. The CLI reaches only the core nodes, so it reads their key `worker.ID`
#
# Only the key has the cause of a failure, because that can contain a secret, and the health port needs no API key.
#
# Reads: KEY_LOCK KEY_WORKER KNOWN_PROBLEMS NODE_ID PROBE_INTERVAL SUPERVISOR TAB WORKER WRITE_TIMEOUT core_keys
#   failure_report jvm_report line problems queried_host used_heap_mib voter_hosts
# Sets: KNOWN_PROBLEMS line queried_host

KNOWN_PROBLEMS="$KNOWN_PROBLEMS behind no-record standalone-agent"

read_line() { # file; sets `line`
    line=''
    { read -r line <"$1"; } 2>/dev/null
}
list_versions() { # sets `versions`
    versions=''
    for version_file in "$WORKER"/*/running; do
        if read_line "$version_file"; then versions=$versions${versions:+ }${line%% *}; fi
    done
}
print_worker_metrics() {
    read_line "$WORKER/generation"
    print_gauge worker_generation "${line:-0}"
    list_versions
    for id in $versions; do
        print_gauge "worker_application{application=\"${id%:*}\",version=\"${id##*:}\"}" 1
    done
}
# A VM has several addresses, and its host name may resolve to none of them.
find_worker_address() {
    core_address=$(resolve_host "$queried_host" | head -n 1 | cut -d ' ' -f 1)
    worker_address=$(awk -v peer="${core_address:-$queried_host}" \
        -f "$SUPERVISOR/standalone/nearest-address.awk" /proc/net/fib_trie 2>/dev/null)
}
# Sets `worker_report`, `public_report` for the health port, and `headline`: the fields whose change is written at once.
compose_report() {
    worker_state=starting worker_reason=''
    if [ -e /tmp/health/serving ]; then
        worker_state=serving
    else
        if [ -e "$WORKER/failed" ]; then worker_state=failed; fi
        worker_reason=$(head -c 300 /tmp/health/reason.txt 2>/dev/null | tr -cd ' !#-[]-~')
    fi
    if [ -e "$WORKER/turn" ]; then worker_state=switching; fi
    list_versions
    list_problems
    describe_jvm
    read_line "$WORKER/generation"
    headline="${worker_address:--} $worker_state ${line:-0};$versions"
    public_report="$headline;$problems;$worker_reason$jvm_report"
    read_used_heap
    heap_report=${jvm_report:+[used=${used_heap_mib:-0}]}
    worker_report="$headline;$problems;$worker_reason$failure_report$heap_report$jvm_report"
    headline="$headline;$failure_report$heap_report$jvm_report"
    if [ -e /tmp/health/behind ]; then headline="$headline;behind"; fi
}
# A write can disturb a core node that is starting.
are_core_nodes_steady() {
    is_serving "$queried_host" && [ "$(count asks_for_quiet)" = 0 ]
}
# Reports wait during a deployment, whose starting instances they could disturb. `core_keys` can be minutes old.
may_write_to_core() {
    [ -n "$core_keys" ] && ! has_core_row "$KEY_LOCK." && are_core_nodes_steady && read_core_keys && ! has_core_row "$KEY_LOCK."
}
write_report() { # report
    post_to_peer "$queried_host" "$KEY_WORKER.$NODE_ID" "$1"
}
# There is no heartbeat. The leader removes the key of a worker that has vanished: see `forget-workers.sh`.
publish_report() {
    if [ -z "$worker_address" ] && [ -n "$core_keys" ]; then find_worker_address; fi
    last_public_report=$public_report
    compose_report
    if [ "$public_report" != "$last_public_report" ]; then replace_file "/tmp/health/$NODE_ID.txt" "$public_report"; fi
    if has_core_key "$KEY_WORKER.$NODE_ID" "$worker_report"; then return; fi
    is_report_due && may_write_to_core || return
    written_headline=$headline written_at=$(now)
    write_report "$worker_report"
}
# A new headline is due at once, and a lost report after WRITE_TIMEOUT. Problems come and go, so they wait longer.
is_report_due() {
    if [ "$headline" != "$written_headline" ]; then return; fi
    if has_core_row "$KEY_WORKER.$NODE_ID$TAB${headline%%;*};"; then set -- "$PROBE_INTERVAL"; else set -- "$WRITE_TIMEOUT"; fi
    [ "$(seconds_since "$written_at")" -ge "$1" ]
}
# Reports `stopped`, even during a deployment, because only that distinguishes a scale-in from a worker that is cut off.
withdraw_report() {
    read_line "/tmp/health/$NODE_ID.txt" || return
    withdrawn_report="${line%% *} stopped $(now)"
    rm -f "/tmp/health/$NODE_ID.txt"
    for queried_host in $voter_hosts; do
        is_serving "$queried_host" || continue
        are_core_nodes_steady && write_report "$withdrawn_report"
        return
    done
}
