# Watch a running node: observe, decide, act.
#
# /tmp/health/serving  exists while the node can receive traffic; load balancers request this file
# /tmp/health/ready    the same for Kubernetes, whose rolling updates also wait for it
# /tmp/health/member   exists while a majority of the core nodes sees the node vote, even if it lacks an application
# /tmp/health/stuck    exists while the node is waiting to restart, because it lacks an instance or cannot write
# /tmp/joined          exists once the next core node may be updated
# /tmp/joined-once     exists once the node has joined its cluster
# /tmp/restart         says why the node must be restarted
# /tmp/repair          exists if that restart must keep the container, which is faster
# /tmp/lacked-instance exists if the previous process lacked an instance, so that a restart has been tried
#
# Reads: API_CONFIG_OVERRIDES API_DIALECT API_DRAIN API_LOADED_SLICES FAST_INTERVAL ISOLATED_TIMEOUT KILL_TIMEOUT
#   LAG_TIMEOUT NODE_ID RECORD WORKER_KILL_TIMEOUT api can_write has_joined inactive is_core is_ready is_unmanaged java
#   leader leaderless_seconds live_peers locks members overrides runs_all started_at state stuck_seconds
# Sets: api can_repair can_write has_jars has_joined has_state inactive is_complete is_cut_off is_draining is_stuck
#   is_unmanaged known_routes leaderless_seconds lost_routes restarts runs_all started_at state state_seconds uptime

restart() { # reason
    log "restarting the node: $1"
    leave_load_balancer
    echo "$1" >/tmp/restart
    set_flag /tmp/lacked-instance [ -n "$inactive" ]
    kill -TERM "$java"
    if [ "$is_core" = yes ]; then pause "$KILL_TIMEOUT"; else pause "$WORKER_KILL_TIMEOUT"; fi
    kill -KILL "$java" 2>/dev/null
    exit
}
should_serve() {
    if [ "$state" = unknown ]; then
        # Workers never report readiness.
        [ "$is_unmanaged" = yes ] && { [ "$is_ready" = yes ] || [ "$is_core" = no ]; }
    else
        [ "$has_joined" = yes ] && [ "$state" != isolated ] && [ "$state" != dead ] && is_majority "$live_peers" &&
            can_serve && [ "$stuck_seconds" -lt "$LAG_TIMEOUT" ]
    fi
}
should_be_ready() {
    if [ "$has_joined" = yes ]; then
        [ -e /tmp/health/serving ] || must_stay_ready || return
    else
        [ -e /tmp/health/serving ] || { [ -e /tmp/joined ] && [ ! -s /tmp/write-repairs ]; } || return
    fi
    may_become_ready
}

# A leader that has stopped remains ON_DUTY in the cluster state. When it returns, it is assigned work before it has
# synced, and never becomes active. So the next leader drains it.
relieve_dead_leader() {
    [ -n "$API_DRAIN" ] && [ "$leader" = "$NODE_ID" ] || return
    for id in $(core_ids); do
        if has_line "$members" "$id"; then continue; fi
        if is_on_duty 127.0.0.1 "$id"; then
            admin_request "$(route "$API_DRAIN" "$id")" --post-data '' >/dev/null
        fi
    done
}
maintain_cluster() {
    if [ "$is_core" = yes ]; then
        relieve_dead_leader
        keep_applications "$leader" "$members"
        if [ "$has_joined" = no ]; then
            # A restart does not help an instance that waits for its JAR.
            if [ -s "$RECORD" ] || has_repository; then has_jars=yes; else has_jars=no; fi
        fi
    elif [ -n "$API_CONFIG_OVERRIDES" ] && read_overrides; then
        # A deployment that stops instances makes this worker lose its routes, so it leaves the load balancer first.
        if echo "$locks" | cut -f 2 | grep -q '^drain '; then is_draining=yes; else is_draining=no; fi
        # Some workers never sync the cluster state. A synced state always contains keys from the core nodes.
        if echo "$overrides" | grep -q '^aether-infra\.'; then has_state=yes; else has_state=no; fi
    fi
    observe_instances
}
act() { # the output of `decide`
    case $1 in
    restart\ *) withdraw_vote && restart "${1#restart }" ;;
    repair\ *)
        withdraw_vote || return
        if [ "$can_write" = no ]; then echo "$1" >>/tmp/write-repairs; fi
        touch /tmp/repair
        restart "${1#repair }"
        ;;
    proceed) touch /tmp/joined ;;
    join)
        log "the node has joined its cluster"
        has_joined=yes can_repair=yes
        if [ -e /tmp/lacked-instance ]; then can_repair=$runs_all; fi
        touch /tmp/joined-once /tmp/joined
        ;;
    fall-back)
        if [ "$is_unmanaged" = no ]; then
            log "the node's API is not that of Aether $API_DIALECT. Only its health checks" \
                "count, and it is never restarted. Set cluster.version to the version of the image."
        fi
        is_unmanaged=yes
        touch /tmp/joined
        ;;
    esac
}
is_about_to_change() {
    if [ "$is_unmanaged" = yes ]; then return 1; fi
    needs_repair || [ "$has_joined" = no ] || [ "$state" != connected ]
}
# `leaderless_seconds` only pauses while another node restarts. If it started again, no second node would get its turn.
enter_state() { # state
    time=$(now)
    if [ "$state" = leaderless ]; then leaderless_seconds=$((leaderless_seconds + time - observed_at)); fi
    if [ "$1" = connected ]; then leaderless_seconds=0; fi
    if [ "$1" != "$state" ]; then state=$1 state_since=$time; fi
    observed_at=$time state_seconds=$((time - state_since)) uptime=$((time - started_at))
}

watch_node() { # how often the node was restarted because it had not joined
    restarts=$1 started_at=$(now) state='' has_joined=no is_unmanaged=no is_draining=no known_routes='' lost_routes=no
    runs_all=yes is_complete=yes is_stuck=no has_jars=no has_state=yes api=unknown can_repair=no inactive=''
    leaderless_seconds=0
    if [ "$is_core" = no ]; then await_demotion; fi
    while :; do
        observe_node
        enter_state "$(classify_node)"
        case $state in
        isolated | leaderless) [ "$has_joined" = yes ] || close_rollout_gate ;;
        alone)
            if [ "$has_joined" = yes ] && has_lasted "$ISOLATED_TIMEOUT" && has_lost_quorum; then
                can_write=no
                act 'repair it has lost the quorum'
            fi
            ;;
        connected)
            # A node that cannot tell what it runs has not joined.
            if [ -n "$API_LOADED_SLICES" ]; then is_complete=no; fi
            if [ "$can_write" = yes ]; then maintain_cluster; fi
            ;;
        esac
        if [ "$api" = supported ]; then
            is_unmanaged=no # the node was only too busy for the probes
            observe_routes
        fi
        observe_repair
        is_cut_off=no
        if [ "$api" = supported ] && misses_peers "$live_peers"; then is_cut_off=yes; fi
        act "$(decide)"
        if [ "$state" = connected ]; then resize; fi
        set_flag /tmp/health/serving should_serve
        set_flag /tmp/health/member is_voting_member
        set_flag /tmp/health/ready should_be_ready
        report_readiness describe_state
        if is_about_to_change; then pause "$FAST_INTERVAL"; else await_next_round; fi
    done
}
