# Decide whether it is this core node's turn to restart, because it lacks an instance or writes are failing.
#
# Aether can lose an instance, or a change of an instance's state. It notices that after 270 s at the earliest, and in
# some states never. Its API cannot reset a single instance, so the node restarts while the other nodes serve.
#
# Reads: STARTING_INSTANCE_TIMEOUT STILL_LACKING_TIMEOUT can_repair can_write core earlier has_joined has_lost_instance
#   inactive is_needed locks runs_all size state state_seconds
# Sets: can_repair stuck_seconds

# During an election, and for an Aether with an unknown API, a supervisor publishes only `serving`.
is_member() { # host
    has_flag "$1" member || is_serving "$1"
}
others_vote() {
    [ "$(count is_member)" -ge $((size - 1)) ]
}
# Returns 0 if this node may stop. A voter may stop only while all other core nodes vote: see `cluster/quorum.py`. It
# removes its own `member` flag and then checks again, so that two nodes cannot each count on the other.
withdraw_vote() {
    if ! is_voting_member; then return; fi
    others_vote && leave_load_balancer && others_vote
}
# A lost instance does not count as starting: it is an instance of the previous process that Aether still lists.
may_be_starting_instance() {
    [ "$has_joined" = no ] && [ "$has_lost_instance" = no ] && [ "$state_seconds" -lt "$STARTING_INSTANCE_TIMEOUT" ]
}
lacks_instance() {
    if may_be_starting_instance; then return 1; fi
    [ -n "$inactive" ] && [ "$can_repair" = yes ] && [ "$is_needed" = no ] && [ "$state" = connected ]
}
is_overloaded() { # host
    has_flag "$1" overloaded || has_flag "$1" shedding || has_flag "$1" application-port
}
# Under overload, writes and starts are only slow, and a restart would leave the load to fewer nodes.
needs_repair() {
    if [ "$can_write" = no ]; then [ "$repairs_writes" = yes ]; else lacks_instance; fi &&
        ! is_overloaded 127.0.0.1 && [ "$(count is_overloaded)" = 0 ]
}
# The nodes restart in the order of the peer list. Each first shows `stuck` for a while, so two cannot both be next.
is_next_to_repair() {
    for host in $earlier; do
        if has_flag "$host" stuck; then return 1; fi
    done
    if [ "$repairs_writes" = yes ]; then return; fi
    [ -z "$locks" ] && [ "$(count is_member)" = $((core - 1)) ] &&
        { [ ! -e /tmp/health/serving ] || [ "$(count is_serving)" -gt 0 ]; }
}
observe_repair() {
    # If a restart has not brought the instance back, only a node that has not joined restarts again. Aether remembers a
    # failed resource, such as a database connection, so only a new process can load the slice.
    if [ "$has_joined" = yes ] && [ "$runs_all" = yes ]; then can_repair=yes; fi
    if [ "$has_joined" = no ] && [ "${state_seconds:-0}" -ge "$STILL_LACKING_TIMEOUT" ]; then can_repair=yes; fi
    repairs_writes=no
    if [ "$can_write" = no ] && may_repair_writes "$has_joined"; then repairs_writes=yes; fi
    stuck_seconds=0
    if needs_repair; then
        stuck_since=${stuck_since:-$(now)}
        if is_next_to_repair; then stuck_seconds=$(seconds_since "$stuck_since"); fi
    else
        stuck_since=''
    fi
    set_flag /tmp/health/stuck [ -n "$stuck_since" ]
}
