# Pass the watcher's observations to `decide-node.awk`, which makes every decision about traffic and restarts.
#
# Reads: BUSY_TIMEOUT DEAD_TIMEOUT DRAIN_CHECKS INTERVAL_SECONDS ISOLATED_TIMEOUT JOIN_TIMEOUT KUBERNETES_SERVICE_HOST
#   LEADERLESS_TIMEOUT START_SECONDS STUCK_TIMEOUT SUPERVISOR SYNCING_TIMEOUT UNKNOWN_API_TIMEOUT can_write has_joined
#   has_quorum idle_seconds inactive is_complete is_cut_off is_deaf is_quorum_lost is_ready is_suspended lacks_first
#   lacks_link later_count leader leaderless_seconds links live_peers lost_routes next_size restarts runs_all size
#   snapshot state state_seconds stuck_seconds uptime
# Sets: reason should_serve snapshot

fact() { # name, value. What is false or zero is left out, to keep the log short
    case $2 in '' | no | 0) ;; *) snapshot="$snapshot $1:$2" ;; esac
}
fact_if() { # name, command
    fact_name=$1
    shift
    if "$@"; then fact "$fact_name" yes; fi
}
find_state_timeout() { # sets `state_timeout`
    case $state in
    dead) state_timeout=$DEAD_TIMEOUT ;;
    unknown) state_timeout=$UNKNOWN_API_TIMEOUT ;;
    busy) state_timeout=$BUSY_TIMEOUT ;;
    connected) state_timeout=$JOIN_TIMEOUT ;;
    isolated) if is_syncing; then state_timeout=$SYNCING_TIMEOUT; else state_timeout=$ISOLATED_TIMEOUT; fi ;;
    leaderless) state_timeout=$LEADERLESS_TIMEOUT ;;
    *) state_timeout='' ;;
    esac
    case $state in dead | isolated) if is_starved; then state_timeout=$BUSY_TIMEOUT; fi ;; esac
}
is_stuck() {
    [ "${stuck_seconds:-0}" -ge "$STUCK_TIMEOUT" ]
}

add_process_facts() {
    find_state_timeout
    fact seconds "$state_seconds"                        # in this state, and without progress: see `track-start.sh`
    fact timeout "$state_timeout"
    fact_if starting [ "$uptime" -lt "$START_SECONDS" ]  # the node need not respond yet
    fact_if starved is_starved                           # see `track-start.sh`
    fact joined "$has_joined"
    fact restarts "$restarts"                            # in a row, without joining
    fact ready "$is_ready"                               # Aether's own readiness check
    fact_if unmanaged [ -e /tmp/unmanaged ]
    fact_if overloaded [ -e /tmp/health/overloaded ]
    fact_if overloaded [ -e /tmp/health/shedding ]
    fact_if no-dns [ -e /tmp/health/dns ]
    fact_if serving [ -e /tmp/health/serving ]
    fact idle "$idle_seconds"                            # seconds since the node last served
    # A pod stays ready for one more check: see `ready_if`.
    drain_checks=$DRAIN_CHECKS
    if [ -n "$KUBERNETES_SERVICE_HOST" ]; then drain_checks=$((DRAIN_CHECKS + 1)); fi
    fact drain $((drain_checks * INTERVAL_SECONDS))      # the seconds that load balancers need to notice a node leave
}
add_cluster_facts() {
    fact size "$size"
    fact later "$later_count"             # core nodes after this one in the peer list
    fact peers "$live_peers"              # other core nodes that respond
    fact no-first "$lacks_first"          # the first core node does not respond
    fact links "$links"                   # peers that are connected to this node
    fact lacks-link "$lacks_link"         # this node is not connected to a core node that is in the cluster
    fact leader "$leader"
    fact quorum "$has_quorum"
    fact writes "$can_write"
    fact leaderless "$leaderless_seconds"
    fact deaf "$is_deaf"                  # see `misses_leader`
    fact lost-quorum "$is_quorum_lost"    # see `has_lost_quorum`
    fact cut-off "$is_cut_off"            # an update has cut this node off: see `misses_peers`
    fact resize "$next_size"              # the node must now restart for this new number of core nodes
    fact_if stuck is_stuck                # the node has needed a repair for long enough, and is next to restart
}
add_application_facts() {
    fact runs-all "$runs_all"          # `assess-instances.awk` describes this fact and the next two
    fact complete "$is_complete"
    fact inactive "${inactive%% *}"
    fact_if lacked-slice has_lacked_slice
    fact suspended "$is_suspended"     # Aether has stopped its slices for lack of a quorum
    fact lost-routes "$lost_routes"
}
# Sets `snapshot` to a word `NAME:VALUE` for each observation.
take_snapshot() {
    snapshot=state:$state
    add_process_facts
    add_cluster_facts
    add_application_facts
}
# Sets `should_serve`, `action` and `reason`.
decide() {
    take_snapshot
    read -r should_serve action reason <<END
$(echo "$snapshot" | awk -f "$SUPERVISOR/watcher/decide-node.awk")
END
}
