# Delay the start of a node until the others can accept it, and so that no two core nodes start at the same moment.
#
# Reads: CORE_MAX LIVE_STAGGER NODE_ID PREVIOUS_NODE_TIMEOUT REFORM_STAGGER REJOIN_SECONDS START_STAGGER core earlier
#   later leader members position
# Sets: nothing

# A node that returns while it is still ON_DUTY may never become active: see `relieve_dead_leader`.
lists_this_node() { # host
    read_status "$1"
    has_line "$members" "$NODE_ID" || is_on_duty "$1" "$NODE_ID"
}
# A node without a leader may be starting, and still dial this one.
has_dropped_this_node() { # host
    read_status "$1" && [ "$leader" != none ] && ! has_line "$members" "$NODE_ID"
}
wait_until_none() { # check
    waited=0
    while supervise_for 1 && [ "$(count "$1")" != 0 ] && [ "$waited" -lt "$REJOIN_SECONDS" ]; do
        waited=$((waited + 1))
    done
}
# The running nodes would isolate a new process while they remember the previous one, and their leader needs time to
# drain it. But too few for a quorum cannot drain, and have often dropped it long ago.
#
# The wait is not cut short when they have dropped it, because it also lets their DNS learn the new address. A node cannot
# observe their caches, and a delay of 15 s and the default TTL already add up to this time.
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
# Java takes about as long to start here as on the previous node, so that time is part of the stagger.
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
# The others have lost the quorum too. Once their processes have ended, the nodes start in the order of a new cluster.
# Their containers are warm, and take equally long to start Java, so none waits until the previous one is live.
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
        # The address is the same, and the others drop a process that stops cleanly within seconds.
        wait_until_none lists_this_node
    elif [ "$live" -gt 0 ]; then
        wait_to_rejoin "$live"
        supervise_for $((START_STAGGER * dead_earlier)) # earlier nodes that are down may also be waiting here, and start first
    elif [ -n "$earlier" ]; then # the whole cluster is starting
        follow_previous_node $((PREVIOUS_NODE_TIMEOUT * dead_earlier))
    fi
}
