# Find out whether the node is part of a quorum. Its own readiness means nothing after a network partition.
#
# A connection counts only if each of its two nodes lists the other. A peer that merely responds proves nothing, and
# neither does a peer that cannot be queried.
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
# Two core nodes never reopen a lost connection, so the node that is later in the peer list restarts. This node also
# restarts if it alone still lists the connection, which can happen when it loses most of its peers at once
# (`CoreSwimHealthDetector.isLocalDisconnect`).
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
# A peer may be too busy, or reject this node's API key during a rotation. Its health port still says whether it votes.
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
#   links              those of `live_peers` that are connected to this node
#   witness            the host of one of `links`
#   connections        those of `links` that name this node's leader
#   led_peers          the largest number of peers that name the same leader
#   unobserved_peers   the core nodes that this node lists, and that cannot be queried
#   lacks_first        the first core node does not respond
#   lacks_link         a peer is connected to a core node to which this node is not
#   misses_connection  this node must restart to reconnect to a peer. Set only while all peers vote, as this node does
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

# Returns 0 if this node may trust its own member list. A test write proves that, because only a quorum can commit it.
# But with a forwarding worker, a failed write blocks later writes too (see `repair-writes.sh`), so Aether first gets
# time to drop the peers that are really gone.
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
# Aether's failure detector also needs DNS, and drops healthy peers while DNS fails. A node that is still ready keeps
# serving its own instances, because there may be no quorum anywhere to take over.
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
# Returns 0 if the leader's load reports reach a peer but not this node. The leader will soon drop this node and remove
# its instances, and the requests that this node then forwards would hang.
misses_leader() {
    [ "$sees_leader" = no ] && [ -n "$witness" ] || return
    own_load=$(read_leader_load 127.0.0.1) && witnessed_load=$(read_leader_load "$witness") || return
    pause "$FAST_INTERVAL"
    response=$(read_leader_load "$witness") && [ "$response" != "$witnessed_load" ] &&
        [ "$(read_leader_load 127.0.0.1)" = "$own_load" ]
}
