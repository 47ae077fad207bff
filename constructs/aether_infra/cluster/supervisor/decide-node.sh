# Decide what to do about the node, from the variables that `observe-node.sh` sets. No function here has side effects.
#
# Reads: DEAD_TIMEOUT ELECTION_TIMEOUT FIRST_ELECTION_TIMEOUT INTERVAL_SECONDS ISOLATED_TIMEOUT JOIN_TIMEOUT LAG_TIMEOUT
#   START_SECONDS STUCK_INSTANCE_TIMEOUT UNKNOWN_API_TIMEOUT api can_write connections has_jars has_joined has_state
#   idle_seconds inactive is_alive is_complete is_core is_cut_off is_draining is_ready is_stuck is_unmanaged later_count
#   leader leaderless_seconds led_peers live_peers locks lost_routes misses_connection restarts runs_all size state
#   state_seconds strangers stuck_seconds uptime
# Sets: nothing

# A worker never reconnects to a core node that has restarted. Those may have no leader until the worker restarts too:
# see `repair-writes.sh`.
is_stranded_worker() {
    [ "$is_core" = no ] && [ "$has_joined" = yes ] && [ "$live_peers" -gt $((size / 2)) ] &&
        [ $((live_peers - strangers)) -le $((size / 2)) ]
}
is_majority() { # number of other core nodes; a core node also counts itself
    if [ "$is_core" = yes ]; then [ "$1" -ge $((size / 2)) ]; else [ "$1" -gt $((size / 2)) ]; fi
}
has_majority_leader() {
    [ "$leader" != none ] && is_majority "$connections"
}
is_voting_member() {
    [ "$api" = supported ] && [ "$is_ready" = yes ] && has_majority_leader
}
# Prints the node's state.
#
#   dead         it does not respond
#   unknown      it responds, but not with an API that this supervisor can manage
#   connected    a majority of the core nodes has the same leader, and knows this node
#   isolated     a quorum is running without it
#   leaderless   enough core nodes run for an election, but there is no leader
#   alone        too few core nodes run
classify_node() {
    needed_peers=$((size / 2))
    # A new cluster often elects its first leader only when all core nodes run.
    if [ "$has_joined" = no ]; then needed_peers=$((size - 1)); fi
    if [ "$is_alive" = no ]; then
        echo dead
    elif [ "$api" = unknown ]; then
        echo unknown
    elif has_majority_leader && [ "$misses_connection" = no ]; then
        echo connected
    elif [ "$led_peers" -gt $((size / 2)) ] || is_stranded_worker; then
        echo isolated
    elif [ "$is_core" = yes ] && [ "$live_peers" -ge "$needed_peers" ]; then
        echo leaderless
    else
        echo alone
    fi
}

# Succeeds if the node can respond for every application. A core node serves its own instances without a route.
can_serve() {
    if [ "$is_core" = no ]; then
        [ "$lost_routes" = no ] && [ "$has_state" = yes ] && [ "$is_draining" = no ]
    else
        [ "$lost_routes" = no ] || [ "$runs_all" = yes ]
    fi
}

decide_dead() {
    if [ "$is_unmanaged" = no ] && [ "$state_seconds" -ge "$DEAD_TIMEOUT" ] && [ "$uptime" -ge "$START_SECONDS" ]; then
        echo 'restart it does not respond'
    fi
}
# Later releases never accept a node id again, so a restart would remove the node permanently.
decide_unknown() {
    if [ "$state_seconds" -ge "$UNKNOWN_API_TIMEOUT" ]; then echo fall-back; fi
}
# Succeeds once the state has lasted for a timeout, which grows with each restart.
has_lasted() { # timeout
    [ "$state_seconds" -ge $(($1 * (restarts + 1))) ]
}
decide_joining() {
    if { [ "$is_complete" = yes ] && can_serve; } || [ "$state_seconds" -ge "$JOIN_TIMEOUT" ]; then
        echo join
    elif [ "$is_stuck" = yes ] && [ "$has_jars" = yes ] && [ "$can_write" = yes ] && [ "$restarts" -lt 3 ] &&
        has_lasted "$STUCK_INSTANCE_TIMEOUT"; then
        echo 'restart an application does not start on it'
    fi
}
decide_connected() {
    if [ "$is_core" = no ] && ! can_serve && [ -z "$locks" ]; then
        # Only a new process reads all routes again.
        if [ "$has_joined" = yes ] || has_lasted "$ISOLATED_TIMEOUT"; then echo 'restart it lacks routes'; fi
    elif [ "$has_joined" = no ]; then
        decide_joining
    fi
}
# Some processes never become active.
decide_isolated() {
    has_lasted "$ISOLATED_TIMEOUT" || return
    if [ "$has_joined" = yes ]; then action=repair; else action=restart; fi
    echo "$action the core nodes run without it"
}
# One at a time, and the first core node last: the others find each other through it. A node that has had its turn
# waits for all others.
decide_leaderless() {
    patience=$FIRST_ELECTION_TIMEOUT
    if [ "$has_joined" = yes ]; then patience=$ELECTION_TIMEOUT; fi
    turns=$((later_count + 1))
    if [ "$restarts" -gt 0 ]; then turns=$size; fi
    if [ "$leaderless_seconds" -ge $((patience * turns)) ]; then
        echo 'restart a quorum of the core nodes runs, but has no leader'
    fi
}
# When a cluster is created, the rolling update must continue with the next node.
decide_alone() {
    if [ "$is_cut_off" = no ]; then echo proceed; fi
}

# Prints why the node does not serve.
describe_state() {
    case $state in
    dead) echo 'Aether does not respond' ;;
    unknown) echo 'the management API is unknown, or rejects the key' ;;
    connected) echo "it is waiting for ${inactive:-its applications}" ;;
    isolated) echo 'the core nodes run without it' ;;
    leaderless) echo 'the core nodes have no leader' ;;
    alone) echo "there is no leader, and it reaches $live_peers of the other core nodes" ;;
    esac
}

# Prints an action, or nothing if the node must wait.
#
#   join             the node has joined its cluster
#   proceed          a rolling update may continue, though the node has not joined
#   fall-back        rely on the node's own health checks
#   restart REASON   restart the node
#   repair REASON    restart it in the same container, now that load balancers avoid it
decide() {
    if [ "$stuck_seconds" -ge "$LAG_TIMEOUT" ] && [ "$idle_seconds" -ge $((3 * INTERVAL_SECONDS)) ]; then
        if [ "$can_write" = no ]; then echo 'repair writes are failing'; else echo "repair it does not run $inactive"; fi
        return
    fi
    case $state in
    dead) decide_dead ;;
    unknown) decide_unknown ;;
    connected) decide_connected ;;
    isolated) decide_isolated ;;
    leaderless) decide_leaderless ;;
    alone) decide_alone ;;
    esac
}
