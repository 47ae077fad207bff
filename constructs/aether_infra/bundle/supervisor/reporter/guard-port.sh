# Decide whether the cluster port also admits nodes without the cluster's secret: see `java/repairs/ClusterPort.java`.
#
# Such nodes run Aether Infra 0.14.0, have `repairs = false`, or have another secret. `docs/supervisor.md` has the rules.
#
# /tmp/health/open-port  exists while the port admits such nodes
# /tmp/health/closed     exists otherwise. The supervisor of a node without the repair has neither file
#
# Reads: ADMIT_SECONDS API_CONFIG API_CONFIG_OVERRIDES API_STATUS HTTP_ERROR KEY_ADMIT KNOWN_PROBLEMS
#   MANAGEMENT_PORT REPAIRS REQUEST_TIMEOUT WGET_KEY_FILE members others voter_hosts
# Sets: KNOWN_PROBLEMS

KNOWN_PROBLEMS="$KNOWN_PROBLEMS open-port"

open_port() { # reason
    if [ -e /tmp/health/open-port ]; then return; fi
    touch /tmp/health/open-port && rm -f /tmp/health/closed && log "the cluster port admits nodes without the secret, because $1"
}
close_port() {
    touch /tmp/health/closed && rm -f /tmp/health/open-port
}
is_closed() { # host
    has_flag "$1" closed
}
# Returns 0 only if the peer's supervisor responds that `closed` is missing. An unreachable peer does not count as open.
is_open() { # host
    is_closed "$1"
    [ $? = "$HTTP_ERROR" ]
}
serves_closed() { # host
    is_closed "$1" && is_serving "$1"
}
send_node_key() { # host; prints the headers of the response
    WGETRC=$WGET_KEY_FILE request "$REQUEST_TIMEOUT" -S "http://$1:$MANAGEMENT_PORT$API_STATUS" 2>&1
}
lacks_secret() { # host
    send_node_key "$1" | grep -q 'HTTP/1.[01] 403 '
}
excludes_this_node() { # host
    serves_closed "$1" && lacks_secret "$1"
}
# Returns 0 if a node serves, has the secret, and lists no forwarding worker of 0.14.0, which must be able to rejoin.
needs_no_open_port() { # host
    is_serving "$1" && send_node_key "$1" >/dev/null && read_status "$1" || return
    ! echo "$members" | grep -qvxF "$(core_ids)"
}
is_change_complete() {
    for host in $voter_hosts; do
        needs_no_open_port "$host" || return
    done
}
is_admission_requested() {
    [ -e /tmp/connected ] && response=$(get_all "$API_CONFIG_OVERRIDES") || return
    case $response in *"\"$KEY_ADMIT\""*) ;; *) return 1 ;; esac
    [ "$(printf %s "$response" | json_rows | select_rows "$KEY_ADMIT")" -gt "$(now)" ] 2>/dev/null
}
# Deletes the request once the admitted node runs. That node keeps the ports open until the change is complete.
end_used_request() {
    [ "$(count lacks_secret)" != 0 ] && [ "$(count is_closed)" = 0 ] && ! is_any_node_starting || return
    delete_resource "$API_CONFIG/$KEY_ADMIT"
}
# A peer that serves with a closed port proves that no change is under way, even if another peer claims to be open.
follow_open_peers() {
    [ "$(count is_open)" != 0 ] && [ "$(count serves_closed)" = 0 ] && open_port 'another core node does'
}
guard_port() {
    [ "$REPAIRS" = on ] || return
    if is_admission_requested; then
        open_port 'an operator has asked for that'
        end_used_request
    elif [ -e /tmp/health/open-port ]; then
        [ -e /tmp/joined-once ] && is_change_complete && close_port && log 'the cluster port admits only nodes with the secret'
    elif [ ! -e /tmp/joined-once ]; then
        follow_open_peers
    fi
}

# With `repairs = false`, asks the peers to open their ports, as `key admit` does. Call it before `wait_for_turn`.
ask_for_admission() {
    [ "$REPAIRS" = off ] || return
    for host in $others; do
        serves_closed "$host" && post_to_peer "$host" "$KEY_ADMIT" $(($(now) + ADMIT_SECONDS)) && return
    done
}
# Exits if the running core nodes have another secret and closed ports. Call it just before Java starts.
require_admission() {
    [ "$REPAIRS" = on ] || return
    if [ "$(count excludes_this_node)" != 0 ]; then
        log 'the node cannot start: the running core nodes have another AETHER_CLUSTER_SECRET. Restore it, or run "aether-infra key admit" to change it'
        exit 1
    fi
    follow_open_peers
}
