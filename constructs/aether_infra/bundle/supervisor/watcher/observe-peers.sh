# Find out whether the node is part of a quorum. Its own readiness means nothing after a network partition.
#
# A connection counts if both of its ends list each other. A peer that only responds proves nothing, and neither does
# one that cannot be queried.
#
# Reads: API_METRICS FAST_INTERVAL NODE_ID SUPERVISOR TIMED_OUT UNOBSERVED_PEERS_TIMEOUT connections core core_peers
#   has_quorum is_ready leader links live_peers members misses_connection position size
# Sets: connections has_quorum lacks_first lacks_link leader led_peers links live_peers members misses_connection

# During the upgrade from 0.14.0, its forwarding workers are members until the platform replaces them, after the core nodes.
# Aether counts them towards the quorum (`QuicClusterNetwork.processViewChange`), although they do not vote.
count_core_members() {
    core_ids | grep -cxF -- "$members"
}
has_forwarding_workers() {
    [ "$(count_core_members)" != "$(echo "$members" | wc -l)" ]
}
has_vote() { # host
    has_flag "$1" member
}
# Two core nodes never reopen a lost connection, so the one later in the peer list restarts. But a node that loses most
# of its peers at once can keep a dead connection (`CoreSwimHealthDetector.isLocalDisconnect`), and then it must restart.
observe_stranger() { # id of a peer that does not list this node
    [ "$leader" = "$own_leader" ] && [ "$leader" != none ] || return
    if [ "$peer_position" -lt "$position" ] || has_line "$own_members" "$1"; then misses_connection=yes; fi
}
observe_status() { # id of the peer of the last `read_status`
    live_peers=$((live_peers + 1))
    if [ "$leader" != none ]; then named_leaders="$named_leaders $leader"; fi
    if ! has_line "$members" "$NODE_ID"; then
        observe_stranger "$1"
    elif has_line "$own_members" "$1"; then
        links=$((links + 1)) linked_members=$members witness=${host%:*}
        if [ "$leader" = "$own_leader" ]; then connections=$((connections + 1)); fi
    fi
}
# The peer may be too busy, or reject this node's API key during a rotation. Its supervisor still knows whether it votes.
observe_without_status() { # id, host, exit status of the request
    if has_line "$own_members" "$1" && has_vote "$2"; then
        live_peers=$((live_peers + 1))
        assume_connections 1
        return
    fi
    if [ "$3" -lt "$TIMED_OUT" ] && is_live "$2"; then live_peers=$((live_peers + 1)); fi
    if has_line "$own_members" "$1"; then unobserved_peers=$((unobserved_peers + 1)); fi
    if [ "$1" = "$own_leader" ]; then sees_leader=no; fi
}
assume_connections() { # number
    links=$((links + $1)) connections=$((connections + $1))
}
# Sets these variables:
#
#   live_peers         the other core nodes that respond
#   links              those that are connected to it
#   witness            the host of one of them
#   connections        those of them that name this node's leader
#   led_peers          the most that name one and the same leader
#   unobserved_peers   the core nodes that this node lists, and that cannot be queried
#   lacks_first        the first core node does not respond
#   lacks_link         a peer is connected to a core node to which this one is not
#   misses_connection  this node must restart to reconnect to one of them. It still votes, so all others must too
observe_peers() {
    live_peers=0 links=0 connections=0 unobserved_peers=0 misses_connection=no sees_leader=yes lacks_first=no
    own_leader=$leader own_members=$members peer_position=0 named_leaders='' linked_members='' witness=''
    for peer in $core_peers; do
        peer_position=$((peer_position + 1)) id=${peer%%:*} host=${peer#*:}
        if [ "$id" = "$NODE_ID" ]; then continue; fi
        if read_status "${host%:*}"; then observe_status "$id"; else observe_without_status "$id" "${host%:*}" $?; fi
        if [ "$peer_position" = 1 ] && [ "$live_peers" = 0 ]; then lacks_first=yes; fi
    done
    leader=$own_leader members=$own_members
    led_peers=$connections lacks_link=no
    if [ "$connections" -ge $((core - 1)) ] && [ "$leader" != none ]; then return; fi
    led_peers=$(echo "$named_leaders" | awk -f "$SUPERVISOR/watcher/count-most-frequent.awk")
    if [ "$(core_ids | grep -cxF -- "$linked_members")" -gt $((links + 1)) ]; then lacks_link=yes; fi
    if [ "$misses_connection" = yes ] && ! others_vote; then misses_connection=no; fi
}

# Only a majority of the core nodes can commit a write. But one that fails beside a forwarding worker blocks later ones
# too: see `repair-writes.sh`. So Aether first gets the time to drop peers that are really gone.
confirms_own_view() {
    doubted_since=${doubted_since:-$(now)}
    has_all_members=no
    if [ "$(count_core_members)" -ge "$size" ]; then has_all_members=yes; fi
    if [ "$has_all_members" = yes ] || has_forwarding_workers; then
        if [ "$has_quorum" = yes ] && [ "$(seconds_since "$doubted_since")" -lt "$UNOBSERVED_PEERS_TIMEOUT" ]; then return; fi
        [ "$has_all_members" = yes ] || return
    fi
    write_probe "$(now)"
}
# Aether's failure detector also needs DNS, and then drops peers that are fine. A node that Aether has not
# suspended still serves its own instances, and there may be no quorum anywhere to take over.
is_split_by_dns() {
    [ -e /tmp/health/dns ] && are_enough_peers "$live_peers" && [ "$is_ready" = yes ]
}
# Sets `has_quorum`. Call `observe_peers` first.
observe_quorum() {
    if are_enough_peers "$links" || ! are_enough_peers $((links + unobserved_peers)); then
        doubted_since=''
    elif [ "$leader" != none ] && confirms_own_view; then
        assume_connections "$unobserved_peers"
    fi
    if are_enough_peers "$links"; then
        has_quorum=yes
    elif [ "$has_quorum" = yes ] && is_split_by_dns; then
        led_peers=0
    else
        has_quorum=no
    fi
}
read_leader_load() { # host; the leader sends its load to every node each second
    get "$1" "$API_METRICS" | json_get "load $leader *" | grep .
}
# Succeeds if a peer hears the leader, and this node does not. The leader will soon drop it and remove its instances,
# and the requests that it then forwards hang.
misses_leader() {
    [ "$sees_leader" = no ] && [ -n "$witness" ] || return
    own_load=$(read_leader_load 127.0.0.1) && witnessed_load=$(read_leader_load "$witness") || return
    pause "$FAST_INTERVAL"
    response=$(read_leader_load "$witness") && [ "$response" != "$witnessed_load" ] &&
        [ "$(read_leader_load 127.0.0.1)" = "$own_load" ]
}
