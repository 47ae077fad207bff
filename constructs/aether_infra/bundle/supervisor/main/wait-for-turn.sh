# Delay the start of a node until the others can accept it, and so that no two core nodes start at the same moment.
#
# Reads: CORE_MAX LIVE_STAGGER NODE_ID PREVIOUS_NODE_TIMEOUT REFORM_STAGGER REJOIN_SECONDS START_STAGGER core earlier
#   later leader members position
# Sets: nothing

# ON_DUTY counts too, because a node that returns in that state may never become active: see `relieve_dead_leader`.
lists_this_node() { # host
    read_status "$1"
    has_line "$members" "$NODE_ID" || is_on_duty "$1" "$NODE_ID"
}
# Only a peer with a leader counts. A peer without a leader may be starting, and may still dial this node.
has_dropped_this_node() { # host
    read_status "$1" && [ "$leader" != none ] && ! has_line "$members" "$NODE_ID"
}
wait_until_none() { # check
    waited=0
    while supervise_for 1 && [ "$(count "$1")" != 0 ] && [ "$waited" -lt "$REJOIN_SECONDS" ]; do
        waited=$((waited + 1))
    done
}
# The running nodes would isolate a new process while they remember the previous process, which their leader needs time
# to drain. Peers without a quorum cannot drain it, so the wait is skipped if all of them have dropped this node.
#
# A quorum always gets the full wait, because its DNS caches must also learn the new address. A node cannot observe
# those caches, and a delay of 15 s plus the default TTL already add up to REJOIN_SECONDS.
wait_to_rejoin() { # number of other core nodes that respond
    if is_quorum "$1" "$CORE_MAX" || [ "$(count has_dropped_this_node)" != "$1" ]; then supervise_for "$REJOIN_SECONDS"; fi
}
wait_for_previous_node() { # check, timeout
    waited=0
    until "$1" "${earlier##* }" || [ "$waited" -ge "$2" ]; do
        supervise_for 1
        waited=$((waited + 1))
    done
}
is_live_after_launch() { # host; sets `launched_at` when its Java has been launched
    if [ -z "$launched_at" ] && has_flag "$1" starting; then launched_at=$(now); fi
    is_live "$1"
}
# Java takes about as long to start here as on the previous node, so that time is subtracted from LIVE_STAGGER.
follow_previous_node() { # timeout
    launched_at='' stagger=$START_STAGGER
    wait_for_previous_node is_live_after_launch "$1"
    if [ -n "$launched_at" ]; then stagger=$((LIVE_STAGGER - $(seconds_since "$launched_at"))); fi
    if [ "$stagger" -gt "$START_STAGGER" ]; then stagger=$START_STAGGER; fi
    if [ "$stagger" -gt 0 ]; then supervise_for "$stagger"; fi
}
has_new_process() { # host
    has_flag "$1" starting || has_vote "$1"
}
delays_reform() { # host
    if has_new_process "$1"; then lists_this_node "$1"; else ! has_flag "$1" waiting; fi
}
# Waits until the old processes have ended after a lost quorum, and then starts the nodes in the order of a new cluster.
# The containers are warm, and start Java equally fast, so no node waits until the previous node is live.
wait_to_reform() {
    touch /tmp/health/waiting
    wait_until_none delays_reform
    if [ -n "$earlier" ]; then
        wait_for_previous_node has_new_process $((PREVIOUS_NODE_TIMEOUT * (position - 1)))
        supervise_for "$REFORM_STAGGER"
    fi
    rm -f /tmp/health/waiting
}
wait_for_turn() {
    report_unready 'it is waiting for its turn to join'
    if [ -e /tmp/reform ] && [ "$(count has_supervisor)" = $((core - 1)) ]; then
        wait_to_reform
        return
    fi
    live=0 dead_earlier=0
    for host in $earlier; do
        if is_live "$host"; then live=$((live + 1)); else dead_earlier=$((dead_earlier + 1)); fi
    done
    for host in $later; do
        if is_live "$host"; then live=$((live + 1)); fi
    done
    if [ -e /tmp/repair ] && [ "$live" = $((core - 1)) ]; then
        # This node keeps its address, and the peers drop a process that has stopped cleanly within seconds.
        wait_until_none lists_this_node
    elif [ "$live" -gt 0 ]; then
        wait_to_rejoin "$live"
        supervise_for $((START_STAGGER * dead_earlier)) # earlier nodes that are down may also be waiting here, and start first
    elif [ -n "$earlier" ]; then # the whole cluster is starting
        follow_previous_node $((PREVIOUS_NODE_TIMEOUT * dead_earlier))
    fi
}
