# Run HAProxy on the application port, to limit the concurrent requests. Its configuration is in the image.
#
# Only a cluster that has a limit gets this file.
#
# /tmp/parts/accepting  exists while the proxy passes requests to the node
# /tmp/health/proxy     exists while the proxy is frozen or gone. The node then fails its health check
#
# Reads: AETHER_INFRA_PROXY_CONTROL_PORT AETHER_INFRA_PROXY_TIMEOUT_SECONDS DRAIN_CHECKS INTERVAL_SECONDS
#   KEEP_ALIVE_MARGIN KNOWN_PROBLEMS LAST_REQUESTS_TIMEOUT PART_START_TIMEOUT REQUEST_TIMEOUT has_joined idle_seconds
#   is_suspended part_pid should_serve state
# Sets: KNOWN_PROBLEMS

PROXY_FILE=/app/haproxy.cfg
KNOWN_PROBLEMS="$KNOWN_PROBLEMS shedding proxy"

read_accepting() { # sets `is_accepting`
    if [ -e /tmp/parts/accepting ]; then is_accepting=1; else is_accepting=0; fi
}
read_draining() { # sets `proxy_drains`
    if [ -e /tmp/draining ]; then proxy_drains=1; else proxy_drains=0; fi
}
exec_proxy() {
    read_accepting
    export AETHER_INFRA_PROXY_ACCEPTING="$is_accepting"
    export AETHER_INFRA_PROXY_IDLE_SECONDS=$((AETHER_INFRA_PROXY_TIMEOUT_SECONDS + KEEP_ALIVE_MARGIN))
    read_draining
    export AETHER_INFRA_PROXY_DRAINING="$proxy_drains"
    exec haproxy -db -f "$PROXY_FILE" ${replaced_proxy:+-sf "$replaced_proxy"}
}
query_proxy() { # path, options of wget; prints the numbers of requests, errors and shed requests
    proxy_path=$1
    shift
    request "$REQUEST_TIMEOUT" "$@" "http://127.0.0.1:$AETHER_INFRA_PROXY_CONTROL_PORT$proxy_path" 2>/dev/null
}
# Prints how often the proxy has run. Fails if it is running now, or waiting for the CPU.
read_proxy_activity() {
    read_part proxy || return
    grep -s ctxt_switches "/proc/$part_pid/status"
    ! grep -qs ') R ' "/proc/$part_pid/stat"
}
# Under a flood, a query can time out although the proxy works. So it has failed only if it has not run meanwhile.
probe_proxy() { # arguments of `query_proxy`
    activity_before=$(read_proxy_activity)
    if query_proxy "$@"; then
        set_flag /tmp/health/proxy false
        return 0
    fi
    activity=$(read_proxy_activity) && [ "$activity" = "$activity_before" ] && touch /tmp/health/proxy
    return 1
}
exit_without_proxy() { # cause
    rm -f /tmp/failure
    report_failure "$1"
    exit 1
}
# A node that joined without its proxy would let a rolling update continue.
start_proxy() {
    if ! command -v haproxy >/dev/null || [ ! -r "$PROXY_FILE" ]; then
        exit_without_proxy "max_concurrent_requests needs an image with HAProxy and /app/haproxy.cfg: see aether-infra docs image"
    fi
    start_part proxy exec_proxy
    proxy_pid=$! proxy_started_at=$(now)
    until query_proxy / >/dev/null; do
        if ! kill -0 "$proxy_pid" 2>/dev/null || [ "$(seconds_since "$proxy_started_at")" -ge "$PART_START_TIMEOUT" ]; then
            exit_without_proxy 'HAProxy does not start: see the lines above'
        fi
        pause 1
    done
}

# The proxy keeps its state until it is told otherwise, so it also serves while the container drains, without a watcher.
accept_requests_if() { # command
    set_flag /tmp/parts/accepting "$@"
    read_accepting
    probe_proxy "/accepting/$is_accepting" --post-data '' >/dev/null
}
# A node that has left the load balancer gets requests until that notices. A voter may get them for longer, if it only
# lacks one application: see `must_stay_ready`.
can_respond() {
    if [ "$should_serve" = yes ]; then return; fi
    [ "$has_joined" = yes ] && [ "$state" != dead ] && [ "$is_suspended" != yes ] || return
    is_voting_member || { [ -e /tmp/parts/accepting ] && [ "$idle_seconds" -lt $(((DRAIN_CHECKS + 1) * INTERVAL_SECONDS)) ]; }
}

# A query that has failed may still have arrived, so the next call repeats it in any case.
update_proxy_drain() {
    read_draining
    if [ "$proxy_drains" = "${confirmed_drain:-0}" ]; then return; fi
    confirmed_drain=unknown
    if has_proxy_failed; then return; fi # waiting for it would delay its replacement
    if query_proxy "/draining/$proxy_drains" --post-data '' >/dev/null; then confirmed_drain=$proxy_drains; fi
}
# HAProxy closes its idle connections only when it stops. It then finishes its requests beside its successor.
renew_proxy() {
    [ ! -e /tmp/stopping ] && read_part proxy || return
    replaced_proxy=$part_pid
    start_part proxy exec_proxy
    replaced_proxy=''
}
stop_proxy() {
    stop_parts reporter # it would report the proxy as failed
    read_part proxy || return
    kill -USR1 "$part_pid" 2>/dev/null
    proxy_stop_seconds=0
    while kill -0 "$part_pid" 2>/dev/null && [ "$proxy_stop_seconds" -lt "$LAST_REQUESTS_TIMEOUT" ]; do
        pause 1
        proxy_stop_seconds=$((proxy_stop_seconds + 1))
    done
}

is_shedding() { # requests, and how many of them were shed
    [ "$2" -gt 0 ] && [ $((100 * $2)) -ge "$1" ]
}
# A proxy that does not respond keeps its last numbers, until its watchdog replaces it.
observe_proxy() {
    response=$(probe_proxy /) || return
    last_requests=$proxy_requests last_shed=$proxy_shed
    read -r proxy_requests proxy_errors proxy_shed _ <<END
$response
END
    [ -n "$last_requests" ] || return
    set_flag /tmp/health/shedding is_shedding $((proxy_requests - last_requests)) $((proxy_shed - last_shed))
}
print_proxy_metrics() {
    [ -n "$proxy_requests" ] || return
    print_gauge requests_total "$proxy_requests"
    print_gauge request_errors_total "$proxy_errors"
    print_gauge requests_shed_total "$proxy_shed"
}
