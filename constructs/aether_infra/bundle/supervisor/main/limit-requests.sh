# Pass `max_concurrent_requests` and its timeout to the repairs, and tell them when the node cannot serve.
#
# /tmp/rejecting  exists while a node with a limit responds to every request with 503: see `java/web/Connections.java`
#
# Reads: AETHER_INFRA_MAX_CONCURRENT_REQUESTS AETHER_INFRA_PROXY_TIMEOUT_SECONDS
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
