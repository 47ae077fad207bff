# The watcher of a running node: observe, decide, act.
#
# /tmp/health/serving  exists while the node can receive traffic; load balancers request this file
# /tmp/health/ready    exists while the pod is ready; Kubernetes probes this file, and its rolling updates wait for it
# /tmp/health/member   exists while a quorum of the core nodes sees the node vote, even if it lacks an application
# /tmp/health/stuck    exists while the node is waiting to restart, because it lacks an instance or cannot write
# /tmp/health/starting exists until the process has joined
# /tmp/health/quiet    exists while a write could disturb the node's start
# /tmp/connected       exists while a quorum of the core nodes has the same leader as this node
# /tmp/all-connected   exists while all core nodes have that leader
# /tmp/unmanaged       exists while the node's API is unknown, and only its own health checks count
# /tmp/joined          exists once the next core node may be updated
# /tmp/joined-once     exists once the node has joined its cluster
# /tmp/restart         says why the main process must restart the node
# /tmp/repair          exists if that restart must keep the container, which is faster
# /tmp/reform          exists if the other core nodes restart too
# /tmp/lacked-instance exists if the previous process lacked an instance, which means that a restart has been tried
#
# Reads: API_DIALECT API_DRAIN DRAIN_CHECKS FAST_INTERVAL INTERVAL_SECONDS NODE_ID START_SECONDS WRITE_TIMEOUT action
#   can_write connections core has_joined idle_seconds inactive is_complete is_suspended lacks_link leader
#   leaderless_seconds live_peers locks members observed_at reason runs_all should_serve snapshot state state_since
# Sets: api can_repair can_write has_joined has_quorum idle_seconds is_complete is_cut_off is_deaf is_quorum_lost
#   is_ready leader leaderless_seconds members next_size observed_at runs_all state state_seconds state_since
#   stuck_seconds uptime

restart() {
    log_restart "$reason [$snapshot]"
    leave_load_balancer
    set_flag /tmp/lacked-instance [ -n "$inactive" ]
    set_flag /tmp/repair [ "$action" != restart ]
    set_flag /tmp/reform [ "$action" = reform ]
    if [ "$action" != restart ] && [ "$can_write" = no ]; then echo "$reason" >>/tmp/write-repairs; fi
    echo "$reason [$snapshot]" >/tmp/restart
    exit
}

# Reads the members again, because a node can return and go on duty during one round of a busy leader.
is_still_away() ( # node id
    read_status 127.0.0.1 && ! has_line "$members" "$1"
)
# A leader that has stopped remains ON_DUTY in the cluster state. When that node returns, it is assigned work before it
# has copied the state, and never becomes active. So the next leader drains the stopped node.
#
# A write that hangs still commits when writes work again, and a late drain would evict the instances of a node that has
# returned. `can_write` can be a minute old, so a test write goes first.
relieve_dead_leader() {
    [ "$leader" = "$NODE_ID" ] || return
    for id in $(core_ids); do
        if has_line "$members" "$id"; then continue; fi
        if is_on_duty 127.0.0.1 "$id" && write_probe "$(now)" && is_still_away "$id"; then
            admin_request "$(route "$API_DRAIN" "$id")" -T "$WRITE_TIMEOUT" -t 1 --post-data '' >/dev/null
        fi
    done
}
# Returns 0 if the node should accept requests. They keep arriving until the load balancer notices that the node has
# left. A voter that only lacks one application may get them for longer: see `must_stay_ready`.
can_respond() {
    if [ "$should_serve" = yes ]; then return; fi
    [ "$has_joined" = yes ] && [ "$state" != dead ] && [ "$is_suspended" != yes ] || return
    is_voting_member || { [ ! -e /tmp/rejecting ] && [ "$idle_seconds" -lt $(((DRAIN_CHECKS + 1) * INTERVAL_SECONDS)) ]; }
}
act() { # on the last decision
    case $action in
    restart | repair | reform) withdraw_vote && restart ;;
    proceed) touch /tmp/joined ;;
    join)
        log "the node has joined its cluster"
        has_joined=yes
        if [ -e /tmp/lacked-instance ]; then can_repair=$runs_all; fi
        touch /tmp/joined-once /tmp/joined
        ;;
    fall-back)
        if [ ! -e /tmp/unmanaged ]; then
            log "the node's API is not that of Aether $API_DIALECT. Only its health checks" \
                "count, and it is never restarted. Set cluster.version to the version of the image."
        fi
        touch /tmp/unmanaged /tmp/joined
        ;;
    esac
}
is_connected() {
    case $state in
    connected) [ "$is_quiet" = no ] ;;
    busy) has_majority_leader ;;
    *) return 1 ;;
    esac
}
is_connected_to_all() {
    is_connected && [ "$connections" = $((core - 1)) ]
}
publish_state() {
    # `should_serve` is empty if awk could not run. The flags then keep their values.
    if [ -n "$should_serve" ]; then accept_requests_if can_respond; fi
    if [ -n "$should_serve" ]; then serve_if [ "$should_serve" = yes ]; fi
    set_flag /tmp/health/member is_voting_member
    ready_if should_be_ready leaves_on_purpose
    set_flag /tmp/health/starting [ "$has_joined" = no ]
    set_flag /tmp/health/quiet needs_quiet
    set_flag /tmp/connected is_connected
    set_flag /tmp/all-connected is_connected_to_all
    report_readiness describe_state
}
is_about_to_change() {
    if [ -e /tmp/unmanaged ]; then return 1; fi
    if is_starved && [ "$state" = dead ]; then return 1; fi # frequent rounds would take CPU from Java
    [ "$should_serve" = no ] || [ "$state" != connected ] || [ "$is_complete" = no ] || [ -n "$locks" ] ||
        [ "$lacks_link" = yes ] || [ -e /tmp/health/stuck ] || [ -e /tmp/health/dns ]
}
# `leaderless_seconds` pauses while another node restarts. If it were reset, no second node would get its turn.
enter_state() { # state
    time=$(now)
    if [ "$state" = leaderless ] && [ ! -e /tmp/health/dns ]; then
        leaderless_seconds=$((leaderless_seconds + time - observed_at))
    fi
    if [ "$1" = connected ]; then leaderless_seconds=0; fi
    if [ "$1" != "$state" ]; then state=$1 state_since=$time; fi
    if [ -e /tmp/health/serving ]; then served_at=$time; fi
    observed_at=$time state_seconds=$((time - state_since)) uptime=$((time - started_at))
    idle_seconds=$((time - ${served_at:-$started_at}))
}
observe_round() {
    observe_node
    enter_state "$(classify_node)"
    is_cut_off=no is_deaf=no is_quorum_lost=no is_quiet=no next_size=''
    case $state in
    dead | unknown | busy) return ;;
    isolated | leaderless) [ "$has_joined" = yes ] || close_rollout_gate ;;
    connected)
        if must_keep_quiet; then
            is_quiet=yes is_complete=no
            return
        fi
        if misses_leader; then
            is_deaf=yes is_complete=no
            return
        fi
        observe_resize
        ;;
    esac
    observe_applications
    note_progress
    observe_repair
    if misses_peers "$live_peers"; then is_cut_off=yes; fi
    if has_lost_quorum; then is_quorum_lost=yes can_write=no; fi
}
# A watcher that replaces a failed watcher recovers its state from the files in /tmp.
reset_observations() {
    started_at=$(now) state='' api=unknown has_joined=no is_ready=no has_quorum=no leader=none leaderless_seconds=0
    runs_all=yes is_complete=yes can_repair=yes stuck_seconds=0
    if [ -e /tmp/lacked-instance ]; then can_repair=no; fi
    if [ -e /tmp/joined-once ]; then has_joined=yes api=supported started_at=$((started_at - START_SECONDS)); fi
    if [ -e /tmp/health/serving ]; then is_ready=yes has_quorum=yes members=$(core_ids); fi
}
watch_node() {
    reset_observations
    while :; do
        observe_round
        if [ "$state" != dead ]; then stop_if_unrepaired; fi
        decide
        act
        publish_state
        if is_connected && [ "$can_write" = yes ]; then relieve_dead_leader; fi
        if is_about_to_change; then pause "$FAST_INTERVAL"; else pause "$INTERVAL_SECONDS"; fi
    done
}
