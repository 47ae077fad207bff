# Find out whether the cluster accepts writes. A cluster can have a quorum and a leader, and still commit no write.
#
# /tmp/writes-failing  has the time since which this core node cannot write
# /tmp/write-repairs   has a line for each time that the node was restarted for that reason
#
# Reads: API_CONFIG_OVERRIDES CORE_MAX KEY_PREFIX KEY_PROBE NODE_ID PROBE_INTERVAL REQUEST_TIMEOUT cpu_percent probed_at
# Sets: probed_at

# Returns 0 if the admin key works and the cluster has our keys. In a new cluster, a write would disturb the election.
can_probe_writes() {
    admin_request "$API_CONFIG_OVERRIDES" -T "$REQUEST_TIMEOUT" -t 1 | json_rows | grep -q "^$KEY_PREFIX"
}
# A node sometimes never confirms a write that has succeeded, so the key is read back after a failure.
write_probe() { # value
    write_override "$KEY_PROBE.$NODE_ID" "$1" || { read_overrides && [ "$(override "$KEY_PROBE.$NODE_ID")" = "$1" ]; }
}
# Returns 0 if writes must wait: see `track-start.sh`. An unreachable peer does not count, as it may be down for days.
is_any_node_starting() {
    [ -e /tmp/health/quiet ] || [ "$(count asks_for_quiet)" -gt 0 ]
}
skip_probe() {
    probed_at=0 first_due_at=''
    set_flag /tmp/writes-failing false
}
probe_writes() {
    if ! is_quorum "$(count_live_voters)" "$CORE_MAX"; then
        skip_probe
        return
    fi
    [ -e /tmp/writes-failing ] || [ "$(seconds_since "$probed_at")" -ge "$PROBE_INTERVAL" ] || return
    can_probe_writes || { skip_probe && return; }
    # After an outage, a failure counts from when the first test write was due, so that waiting does not delay a repair.
    if [ "$probed_at" = 0 ]; then first_due_at=${first_due_at:-$(now)}; else first_due_at=''; fi
    if is_any_node_starting; then return; fi
    probed_at=$(now)
    # The CLI reaches only the management API, so it reads the CPU use from this key.
    if write_probe "$probed_at${cpu_percent:+ $cpu_percent}"; then
        if [ -e /tmp/writes-failing ]; then log "the cluster accepts writes again"; fi
        rm -f /tmp/writes-failing /tmp/write-repairs
    elif [ ! -e /tmp/writes-failing ]; then
        log "the cluster does not accept writes"
        echo "${first_due_at:-$probed_at}" >/tmp/writes-failing
    fi
}
probed_at=0
