# Pass `max_concurrent_requests` and its timeout to the repairs, and tell them when the node cannot serve.
#
# /tmp/rejecting  exists while a node with a limit responds to every request with 503: see `java/web/Connections.java`
#
# Reads: AETHER_INFRA_MAX_CONCURRENT_REQUESTS AETHER_INFRA_PROXY_TIMEOUT_SECONDS DRAIN_CHECKS INTERVAL_SECONDS
#   has_joined idle_seconds is_suspended should_serve state
# Sets: nothing

add_property() { # name, value or nothing
    if [ -n "$2" ]; then add_java_option "-Daether-infra.$1=$2"; fi
}
# Call this function in the subshell that becomes the node's process.
add_limit_options() {
    add_property max-concurrent-requests "$AETHER_INFRA_MAX_CONCURRENT_REQUESTS"
    add_property request-timeout-seconds "$AETHER_INFRA_PROXY_TIMEOUT_SECONDS"
}
# Only the watcher updates /tmp/rejecting, and it stops before the container drains, so a draining node still serves.
accept_requests_if() { # command
    if [ -n "$AETHER_INFRA_MAX_CONCURRENT_REQUESTS" ]; then set_flag /tmp/rejecting fails "$@"; fi
}
# Returns 0 if the node should accept requests. They keep arriving until the load balancer notices that the node has
# left. A voter that only lacks one application may get them for longer: see `must_stay_ready`.
can_respond() {
    if [ "$should_serve" = yes ]; then return; fi
    [ "$has_joined" = yes ] && [ "$state" != dead ] && [ "$is_suspended" != yes ] || return
    is_voting_member || { [ ! -e /tmp/rejecting ] && [ "$idle_seconds" -lt $(((DRAIN_CHECKS + 1) * INTERVAL_SECONDS)) ]; }
}
