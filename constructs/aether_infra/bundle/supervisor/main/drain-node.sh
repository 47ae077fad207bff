# Move the clients of a node that leaves the load balancer to other nodes.
#
# A client keeps its connection after the node has left the load balancer, and a stopping Aether responds with 500. So
# the repair `drain` closes each connection after its next response. The repair also fails a node port's health check.
#
# /tmp/stopping  exists once the container is about to stop. A pod's preStop hook creates it
# /tmp/leaving   has the time since which `ready_if` has kept a pod ready although the pod is leaving
# /tmp/draining  exists while the node moves its clients away
# /tmp/drained   exists once the remaining connections are idle, and must be closed
#
# Reads: DRAIN_CHECKS DRAIN_MARGIN INTERVAL_SECONDS
# Sets: nothing

drain_state=unused

# Returns 0 while a leaving pod must stay ready, because kube-proxy drops a node port's packets once the pod is not.
# Kubernetes and the load balancer need equally many failed checks, so the load balancer gets a head start of one check.
awaits_load_balancer() {
    [ -e /tmp/health/ready ] || return
    [ -s /tmp/leaving ] || now >/tmp/leaving || return
    [ "$(seconds_since "$(cat /tmp/leaving)")" -lt $((INTERVAL_SECONDS + DRAIN_MARGIN)) ]
}
ready_if() { # function that says whether the pod should be ready, function that says whether it may leave slowly
    if "$1"; then
        set_flag /tmp/health/ready true
    elif "$2" && awaits_load_balancer; then
        return
    else
        set_flag /tmp/health/ready false
    fi
    set_flag /tmp/leaving false
}

# Returns 0 if clients may stay connected. A pod can be ready although it does not serve: see `must_stay_ready`.
wants_clients() {
    if [ -e /tmp/stopping ] || [ -e /tmp/leaving ]; then return 1; fi
    [ -e /tmp/health/serving ] || [ -e /tmp/health/ready ]
}
# The main process calls this function every second, so it can miss a node that serves briefly just before its stop.
update_drain() {
    if wants_clients; then
        drain_state=serving
        set_flag /tmp/drained false
        set_flag /tmp/draining false
    elif [ "$drain_state" = serving ] || { [ "$drain_state" = unused ] && [ -e /tmp/stopping ]; }; then
        set_flag /tmp/draining true # first, because SIGTERM's handler can interrupt this call
        draining_since=$(now) drain_state=draining
    elif [ "$drain_state" = draining ] && [ "$(seconds_since "$draining_since")" -ge $((DRAIN_CHECKS * INTERVAL_SECONDS)) ]; then
        drain_state=drained
        set_flag /tmp/drained true
    fi
}
# Waits for the clients to leave. In a container that stops, this is the last step before Java gets SIGTERM.
drain_node() { # seconds that load balancers need to notice
    set_flag /tmp/stopping true
    update_drain
    pause "$1"
    if [ "$drain_state" = draining ] && [ "$(seconds_since "$draining_since")" -le "$DRAIN_MARGIN" ]; then pause "$DRAIN_MARGIN"; fi
}
