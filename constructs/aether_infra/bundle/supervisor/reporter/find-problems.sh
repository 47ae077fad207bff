# Look for the causes of failed requests that Aether does not report. `docs/how-to/monitor.md` describes them.
#
# /tmp/health/PROBLEM  exists while the node has that problem
# /tmp/saved           has a copy of the saved record, for the parts that must not touch /data
# /tmp/addresses       has a line `HOST ADDRESS` for each core node, which `get` uses while DNS fails
#
# Reads: APPLICATION_TIMEOUT DISK_TIMEOUT HTTP_ERROR KEY_ADDRESS NODE_SETTINGS NOT_SERVING_TIMEOUT TIMED_OUT WORKER
#   core_peers is_core java others own_host
# Sets: KNOWN_PROBLEMS record_copy

KNOWN_PROBLEMS='overloaded shedding application-port management-port dns data-hung tmp-full supervisor not-serving heap metrics-agent'
# Each request that waits for the CPU holds a thread.
OVERLOAD_THREADS=100

count_runnable_threads() {
    cat /proc/[0-9]*/task/*/stat 2>/dev/null | grep -c ') R '
}
query_application_port() {
    application_port=${application_port:-$(echo "$NODE_SETTINGS" | sed -n '/^.app-http.$/,/^\[/s/^port = //p')}
    request "$APPLICATION_TIMEOUT" "http://127.0.0.1:$application_port/health" >/dev/null 2>&1
}
# Returns 0 if Java runs or responds, even with an error (see `limit-requests.sh`). A deadlocked process does neither.
is_working() {
    grep -qs ') R ' /proc/"$java"/task/*/stat || query_application_port || [ $? = "$HTTP_ERROR" ]
}
# Slices run on the event loops of the application port, so a slice that blocks can block the port.
is_application_port_blocked() {
    [ -e /tmp/joined-once ] || return
    query_application_port
    [ $? -ge "$TIMED_OUT" ]
}
is_tmp_full() { # it has no room for a JAR
    tmp_blocks=$(stat -f -c '%a %S' /tmp/ 2>/dev/null) && [ $((${tmp_blocks% *} * ${tmp_blocks#* })) -lt 1048576 ]
}
# A node that the platform is stopping has no /tmp/running, and so does not report this problem.
has_stopped_serving() {
    if includes take-turns.sh && [ -e "$WORKER/turn" ]; then return 1; fi
    if [ -e /tmp/health/serving ] || [ ! -e /tmp/joined-once ] || [ ! -e /tmp/running ]; then
        unserved_since=''
        return 1
    fi
    unserved_since=${unserved_since:-$(now)}
    [ "$(seconds_since "$unserved_since")" -ge "$NOT_SERVING_TIMEOUT" ]
}

# Returns 0 if no core node's name resolves. A single name is also missing while its node is down. All names can be
# missing while a cluster is created, so the check waits for /tmp/joined.
is_dns_failing() {
    [ -e /tmp/joined ] || [ -e /tmp/health/dns ] && command -v getent >/dev/null || return
    for host in $own_host $others; do
        if resolve_host "$host" >/dev/null; then return 1; fi
    done
    save_addresses
    return 0
}
save_addresses() {
    [ ! -e /tmp/health/dns ] && read_overrides || return
    for peer in $core_peers; do
        host=${peer#*:}
        echo "${host%:*} $(override "$KEY_ADDRESS.${peer%%:*}")"
    done >/tmp/addresses
}

# Probes /data in the background, one probe at a time. Reports `data-hung` if a probe exceeds DISK_TIMEOUT.
probe_storage() {
    if kill -0 "$storage_probe" 2>/dev/null; then
        if [ "$(seconds_since "$storage_probed_at")" -ge "$DISK_TIMEOUT" ]; then touch /tmp/health/data-hung; fi
        return
    fi
    storage_probed_at=$(now)
    {
        set_flag /tmp/unwritable fails is_writable
        overwrite_file /tmp/saved "$(read_saved_record)"
        set_flag /tmp/health/data-hung false
    } &
    storage_probe=$!
}
can_save() {
    [ ! -e /tmp/unwritable ] && [ ! -e /tmp/health/data-hung ]
}
read_record_copy() { # sets `record_copy`
    if [ -e /tmp/saved ]; then read -r record_copy </tmp/saved; fi
}

find_problems() {
    if [ "$is_core" = yes ]; then probe_storage; fi
    if includes overrides.sh; then set_flag /tmp/health/dns is_dns_failing; fi
    set_flag /tmp/health/overloaded [ "$(count_runnable_threads)" -ge "$OVERLOAD_THREADS" ]
    set_flag /tmp/health/application-port is_application_port_blocked
    observe_requests
    set_flag /tmp/health/tmp-full is_tmp_full
    set_flag /tmp/health/not-serving has_stopped_serving
    set_flag /tmp/health/metrics-agent is_agent_failing
}
