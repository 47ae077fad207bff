# Sum up the variables that `observe-node.sh` sets as one state. No function here has side effects.
#
# Reads: INTERVAL_SECONDS START_SECONDS api connections has_joined has_quorum inactive is_alive is_busy is_deaf is_ready
#   leader led_peers live_peers misses_connection next_size restarts size state state_seconds stuck_seconds uptime
# Sets: nothing

are_enough_peers() { # number of other core nodes; this node also counts itself
    is_quorum $(($1 + 1)) "$size"
}
has_majority_leader() {
    [ "$leader" != none ] && are_enough_peers "$connections"
}
is_voting_member() {
    [ "$api" = supported ] && [ "$is_ready" = yes ] && has_majority_leader
}
# A new cluster often elects its first leader only when all core nodes run.
can_elect() {
    if [ "$has_joined" = no ]; then [ "$live_peers" -ge $((size - 1)) ]; else are_enough_peers "$live_peers"; fi
}
# Prints the node's state:
#
#   dead         the node does not respond
#   unknown      the node responds, but not with an API that this supervisor can manage
#   busy         its management API does not respond, but Java is working, and the peers have not dropped the node
#   connected    a quorum of the core nodes has the same leader, and lists this node
#   isolated     a quorum is running without this node
#   leaderless   enough core nodes run for an election, but there is no leader
#   alone        too few core nodes run
classify_node() {
    if [ "$is_alive" = no ]; then
        echo dead
    elif [ "$api" = unknown ]; then
        echo unknown
    elif [ "$is_busy" = yes ] && [ "$has_quorum" = yes ]; then
        echo busy
    elif has_majority_leader && [ "$misses_connection" = no ]; then
        echo connected
    elif is_quorum "$led_peers" "$size"; then
        echo isolated
    elif can_elect; then
        echo leaderless
    else
        echo alone
    fi
}

is_new_process() {
    [ "$has_joined" = no ] && [ "$uptime" -lt "$START_SECONDS" ]
}
# Prints why the node does not serve. Every start passes through states that would later be failures.
describe_state() {
    if is_new_process && [ "${restarts:-0}" = 0 ] && [ "$is_deaf" != yes ]; then describe_start; else describe_failure; fi
}
describe_start() {
    case $state in
    connected) echo "it is starting ${inactive:-its applications}" ;;
    isolated | leaderless) echo 'it is starting, and joining the cluster' ;;
    alone) echo "it is starting, and reaches $live_peers of the other core nodes so far" ;;
    *) describe_silence ;;
    esac
}
describe_failure() {
    case $state in
    dead | busy | unknown) describe_silence ;;
    connected) describe_connected ;;
    isolated) echo 'the core nodes run without it' ;;
    leaderless) echo 'the core nodes have no leader' ;;
    alone) echo "it has no quorum, and reaches $live_peers of the other core nodes" ;;
    esac
}
# A starting process is often too busy to respond to the first requests.
describe_silence() {
    if [ "$state" = unknown ] && [ "$state_seconds" -ge "$INTERVAL_SECONDS" ]; then
        echo 'the management API is unknown, or rejects the key'
    elif is_starved; then
        echo 'it needs more CPU: Aether is still starting'
    elif is_new_process; then
        echo 'Aether is starting'
    else
        echo 'Aether does not respond'
    fi
}
describe_connected() {
    if [ "$is_deaf" = yes ]; then
        echo "it cannot hear the leader $leader"
    elif [ "$stuck_seconds" -gt 0 ] || [ -n "$next_size" ]; then
        echo 'it is about to restart'
    else
        echo "it is waiting for ${inactive:-its applications}"
    fi
}
