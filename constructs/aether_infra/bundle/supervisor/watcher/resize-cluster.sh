# Change the number of core nodes. A node reads two settings only at startup: the peer list, and the cluster size
# from which it computes the quorum. The list grows before the size, and the size shrinks before the list.
#
# Reads: API_TOPOLOGY CORE_MAX EARLIER_NODES_TIMEOUT PEER_LIST_INTERVAL core later listed others position size
# Sets: is_retiring listed next_size size

target_size=$CORE_MAX is_retiring=no
if [ "$position" -gt "$CORE_MAX" ]; then
    target_size=$core is_retiring=yes # with the smaller size, the retiring nodes alone would be a quorum
fi

read_topology() { # host name, field: clusterSize, or coreCount for the length of its list
    get "$1" "$API_TOPOLOGY" | json_get "$2"
}
lacks_this_node() { # host name
    listed=$(read_topology "$1" coreCount)
    [ "${listed:-$core}" -lt "$position" ]
}
# Waits until every peer has this node in its list. A leader that lacks it would permanently demote it to a worker.
wait_until_listed() {
    if [ "$(count lacks_this_node)" = 0 ]; then return; fi
    report_unready "waiting until the other core nodes have restarted with this one in their list"
    rounds=0
    while [ $((rounds * PEER_LIST_INTERVAL)) -lt "$EARLIER_NODES_TIMEOUT" ]; do
        supervise_for "$PEER_LIST_INTERVAL"
        rounds=$((rounds + 1))
        if [ "$(count lacks_this_node)" != 0 ]; then
            rounds=0
        elif [ "$(count is_serving)" -ge $((position - 1)) ]; then
            return
        fi
    done
}
# Keep the old size until the new nodes are running. Otherwise the quorum would be lost whenever an old node restarts.
find_size() {
    size=$target_size
    if is_quorum "$(count is_live)" "$size"; then return; fi
    for host in $others; do
        running_size=$(read_topology "$host" clusterSize)
        if [ "${running_size:-$size}" -lt "$size" ] && [ "$position" -le "$running_size" ]; then size=$running_size; fi
    done
}
# By default, the cluster's repository expects each part of a JAR on three of the listed nodes. If two of those are
# down, as while the cluster grows, loading the JAR hangs (`ArtifactStoreImpl.resolveChunksFromStorage`). With a copy on
# every node, any quorum is enough. The supervisor adds this setting, as a pod gets the longer peer list first.
set_replication_factor() {
    [ "$core" -le 3 ] || grep -qF '[dht.replication]' /tmp/aether.toml ||
        printf '%s\n' '[dht.replication]' "target_rf = $core" >>/tmp/aether.toml
}
observe_resize_turn() { # field of the topology, its new value. The last node goes first, as in a StatefulSet
    if [ "$(count is_serving)" -lt $((core - 1)) ]; then return; fi
    for host in $later; do
        if [ "$(read_topology "$host" "$1")" != "$2" ]; then return; fi
    done
    next_size=$2
}
# Sets `next_size` if it is this node's turn to restart. As for every restart, `withdraw_vote` then protects the quorum.
observe_resize() {
    if has_old_peer_list; then observe_resize_turn coreCount "$listed"; return; fi
    if [ "$size" != "$target_size" ]; then observe_resize_turn clusterSize "$target_size"; fi
}
