# Find out whether this core node lacks the cluster's state. Such a node still votes, and reports that it is ready.
#
# Most keys prove nothing, because the supervisors rewrite them. So each epoch gets a key `origin.EPOCH`, which is never
# deleted. A node that has lost the state starts a new epoch and lacks the earlier keys, as does any node that copies
# its state. A node that has only missed the write of the key still knows the epoch, and writes the key again.
#
# Reads: API_CONFIG_OVERRIDES KEY_EPOCH KEY_ORIGIN KNOWN_PROBLEMS NODE_ID PROBE_INTERVAL others
# Sets: KNOWN_PROBLEMS probed_at

KNOWN_PROBLEMS="$KNOWN_PROBLEMS lost-state"
compared_at=0 missing_origin=''

# Prints the peers' epochs. A peer that does not serve may have the state of an earlier cluster, so it is skipped. While
# any peer is skipped, the epoch that was missing at the last check still counts.
list_peer_origins() {
    for host in $others; do
        if is_serving "$host" && response=$(get "$host" "$API_CONFIG_OVERRIDES"); then
            printf %s "$response" | json_rows | cut -f 1 | sed -n "s/^$KEY_ORIGIN\.//p"
        else
            echo "$missing_origin"
        fi
    done | sort -u
}
find_missing_origin() { # epochs
    for origin in $1; do
        if [ -z "$(override "$KEY_ORIGIN.$origin")" ]; then echo "$origin" && return; fi
    done
}
write_origin() {
    origin=$(override "$KEY_EPOCH")
    [ -n "$origin" ] || return
    if [ -n "$(override "$KEY_ORIGIN.$origin")" ]; then return; fi
    [ ! -e /tmp/writes-failing ] && ! is_any_node_starting && write_override "$KEY_ORIGIN.$origin" "$NODE_ID"
}
# A write can still be in flight, so a key must be missing in two checks in a row.
is_still_missing() { # the epoch that was missing before
    [ -n "$1" ] && [ "$1" = "$missing_origin" ]
}
compare_state() {
    if [ ! -e /tmp/connected ]; then
        compared_at=0 missing_origin=''
        set_flag /tmp/health/lost-state false
        return
    fi
    [ -n "$missing_origin" ] || [ "$(seconds_since "$compared_at")" -ge "$PROBE_INTERVAL" ] || return
    peer_origins=$(list_peer_origins)
    read_overrides || return
    missing_before=$missing_origin
    missing_origin=$(find_missing_origin "$peer_origins")
    # A node that loses the state goes on duty again, and `status` then ignores its problems until its next test write.
    if [ "$missing_origin" != "$missing_before" ]; then probed_at=0; fi
    set_flag /tmp/health/lost-state is_still_missing "$missing_before"
    write_origin && compared_at=$(now)
}
