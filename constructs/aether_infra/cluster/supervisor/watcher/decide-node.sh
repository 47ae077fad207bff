# Pass the watcher's observations to `decide-node.awk`, which makes every decision about traffic and restarts.
#
# Reads: INTERVAL_SECONDS JOIN_TIMEOUT START_SECONDS UNKNOWN_API_TIMEOUT can_write has_joined has_quorum
#   has_state idle_seconds inactive is_complete is_core is_cut_off is_deaf is_draining is_quorum_lost is_ready is_split
#   is_suspended lacks_first lacks_link lag_seconds later_count leader leaderless_seconds links live_peers locks
#   lost_routes next_size restarts runs_all size snapshot state state_seconds stuck_seconds uptime
# Sets: reason should_serve snapshot

fact() { # name, value. What is false or zero is left out, to keep the log short
    case $2 in '' | no | 0) ;; *) snapshot="$snapshot $1:$2" ;; esac
}
fact_if() { # name, command
    fact_name=$1
    shift
    if "$@"; then fact "$fact_name" yes; fi
}
is_overdue() {
    if [ "$state" = unknown ]; then
        [ "$state_seconds" -ge "$UNKNOWN_API_TIMEOUT" ]
    else
        [ "$has_joined" = no ] && [ "$state_seconds" -ge "$JOIN_TIMEOUT" ]
    fi
}

add_process_facts() {
    fact seconds "$state_seconds"                        # in this state
    fact_if overdue is_overdue                           # it has had its time to join, or to show a known API
    fact_if starting [ "$uptime" -lt "$START_SECONDS" ]  # it need not respond yet
    fact core "$is_core"
    fact joined "$has_joined"
    fact restarts "$restarts"                            # in a row, without joining
    fact ready "$is_ready"                               # Aether's own opinion
    fact_if unmanaged [ -e /tmp/unmanaged ]
    fact_if overloaded [ -e /tmp/health/overloaded ]
    fact_if overloaded [ -e /tmp/health/shedding ] # with the proxy
    fact_if no-dns [ -e /tmp/health/dns ]
    fact_if serving [ -e /tmp/health/serving ]
    fact idle "$idle_seconds"                            # since it last served
    fact drain $((3 * INTERVAL_SECONDS))                 # the seconds that load balancers need to notice that
}
add_cluster_facts() {
    fact size "$size"
    fact later "$later_count"             # core nodes after this one in the peer list
    fact peers "$live_peers"              # other core nodes that respond
    fact no-first "$lacks_first"          # the first one does not
    fact links "$links"                   # those that are connected to it
    fact lacks-link "$lacks_link"         # to a core node that is in the cluster
    fact leader "$leader"
    fact quorum "$has_quorum"
    fact writes "$can_write"
    fact leaderless "$leaderless_seconds"
    fact deaf "$is_deaf"                  # see `misses_leader`
    fact lost-quorum "$is_quorum_lost"    # see `has_lost_quorum`
    fact cut-off "$is_cut_off"            # by its own update: see `misses_peers`
    fact split "$is_split"                # see `admit-worker.sh`
    fact resize "$next_size"              # it is its turn to restart for this number of core nodes
    fact stuck "$stuck_seconds"           # since it needs a repair, if it is its turn
}
add_application_facts() {
    fact runs-all "$runs_all"          # these three: see `assess-instances.awk`
    fact complete "$is_complete"
    fact inactive "${inactive%% *}"
    fact lagging "$lag_seconds"        # since an instance is lost, or starts later than on another node
    fact suspended "$is_suspended"     # Aether has stopped its slices for lack of a quorum
    fact lost-routes "$lost_routes"
    fact synced "$has_state"
    fact_if locked [ -n "$locks" ]     # a deployment is in progress
    fact draining "$is_draining"       # and it stops instances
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
$(echo "$snapshot" | awk -f decide-node.awk)
END
}
