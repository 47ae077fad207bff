# Observe the node as the others see it. Its own readiness means nothing after a network partition.
#
# Reads: API_ACTIVE_STATE API_LIFECYCLE API_NODE_ROUTES API_PROBE API_STATUS NODE_ID READINESS_PATH api connections
#   is_core known_routes leader live_peers members misses_connection others position state strangers
# Sets: api can_write connections is_alive is_ready known_routes leader led_peers live_peers lost_routes members
#   misses_connection strangers

# Sets `leader` and `members`. Aether reports a missing leader as "none".
read_status() { # host
    leader=none members=''
    response=$(get "$1" "$API_STATUS") || return
    leader=$(printf %s "$response" | json_get leader) members=$(printf %s "$response" | json_get 'cluster nodes * id')
}
count_core_members() {
    core_ids | grep -cxF -- "$members"
}
is_on_duty() { # host to query, node id
    [ "$(get "$1" "$(route "$API_LIFECYCLE" "$2")" | json_get state)" = "$API_ACTIVE_STATE" ]
}
# Two core nodes never reopen a lost connection, so the one later in the peer list restarts. But a node that loses most
# of its peers at once can keep a dead connection (`CoreSwimHealthDetector.isLocalDisconnect`), and then it must restart.
observe_connection() { # to the peer of the last `read_status`
    if has_line "$members" "$NODE_ID"; then
        connections=$((connections + 1))
    elif [ "$is_core" = no ]; then
        return
    elif [ "$peer" -lt "$position" ] || has_line "$own_members" "$(printf %s "$response" | json_get nodeId)"; then
        misses_connection=yes
    fi
}
# Sets these variables:
#
#   live_peers         the other core nodes that respond
#   strangers          those that do not list this node
#   led_peers          the most that name one and the same leader
#   connections        those that name this node's leader, and list this node
#   misses_connection  this node must restart to reconnect to one of them. It still votes, so all others must too
observe_peers() {
    live_peers=0 connections=0 strangers=0 misses_connection=no peer=0 named_leaders=''
    for host in $others; do
        peer=$((peer + 1))
        if read_status "$host"; then
            live_peers=$((live_peers + 1))
            has_line "$members" "$NODE_ID" || strangers=$((strangers + 1))
            if [ "$leader" = none ]; then continue; fi
            named_leaders="$named_leaders $leader"
            if [ "$leader" = "$own_leader" ]; then observe_connection; fi
        elif [ $? = 8 ]; then # the status of wget for an HTTP error
            # It rejects this node's API key, as during a key rotation, so assume that it is connected.
            live_peers=$((live_peers + 1)) connections=$((connections + 1))
        elif is_live "$host"; then
            live_peers=$((live_peers + 1))
        fi
    done
    led_peers=$(echo "$named_leaders" | awk -f count-most-frequent.awk)
    if [ "$misses_connection" = yes ] && ! others_vote; then misses_connection=no; fi
}
observe_node() {
    is_alive=no is_ready=no can_write=yes
    if [ -e /tmp/writes-failing ]; then can_write=no; fi
    if is_live 127.0.0.1; then
        is_alive=yes
        if [ "$api" = unknown ] && get 127.0.0.1 "$API_PROBE" >/dev/null; then api=supported; fi
    fi
    if [ "$api" = supported ]; then
        read_status 127.0.0.1
        own_leader=$leader own_members=$members
        observe_peers
        leader=$own_leader members=$own_members
    fi
    if get 127.0.0.1 "$READINESS_PATH" >/dev/null; then is_ready=yes; fi
}

list_routes() { # host
    [ -n "$API_NODE_ROUTES" ] && response=$(get "$1" "$API_NODE_ROUTES") || return
    printf %s "$response" | json_fields routes method path
}
has_routes() { # host
    [ -n "$(list_routes "$1")" ]
}
# Sets `lost_routes` if the node has known a route that it no longer has, or has none while other nodes have some.
observe_routes() {
    routes=$(list_routes 127.0.0.1) || return
    known_routes=$(printf '%s\n' "$known_routes" "$routes" | grep . | sort -u)
    lost_routes=no
    if [ "$known_routes" != "$(printf '%s\n' "$routes" | sort -u)" ]; then
        lost_routes=yes
    elif [ -z "$routes" ] && [ "$state" = connected ] && [ "$(count has_routes)" -gt 0 ]; then
        lost_routes=yes
    fi
}
