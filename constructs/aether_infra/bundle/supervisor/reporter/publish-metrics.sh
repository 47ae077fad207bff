# Publish metrics for Prometheus on the health port, which needs no API key. `docs/how-to/monitor.md` describes them.
#
# The JDK's web server derives the content type from the file's extension, and Prometheus 3 rejects an unknown one.
#
# Reads: API_PROMETHEUS_METRICS API_SLICES CORE_MAX KNOWN_PROBLEMS SUPERVISOR cpu_percent is_core node_metrics
#   probed_at problem quorum_size record_copy
# Sets: node_metrics problem

print_gauge() { # name, value
    echo "aether_infra_$1 $2"
}
flag_gauge() { # name, command
    gauge_name=$1
    shift
    if "$@"; then print_gauge "$gauge_name" 1; else print_gauge "$gauge_name" 0; fi
}
is_in_cluster() {
    [ -e /tmp/joined-once ] && [ -e /tmp/connected ]
}
# A node that is only too busy to respond keeps its last gauges.
observe_application_gauges() {
    read_record_copy
    response=$(get 127.0.0.1 "$API_SLICES") || [ ! -e /tmp/connected ] || return
    [ "$response $record_copy $probed_at" != "$gauged_state" ] || return
    gauged_state="$response $record_copy $probed_at"
    read_overrides
    application_gauges=$({ wanted_slices "$(newest_record "$record_copy")" && observe_slices; } | assess_applications |
        awk -f "$SUPERVISOR/reporter/application-metrics.awk")
}
print_metrics() {
    flag_gauge core_node [ "$is_core" = yes ]
    flag_gauge joined is_in_cluster
    flag_gauge serving [ -e /tmp/health/serving ]
    print_gauge core_nodes "$CORE_MAX"
    print_gauge core_nodes_seen "$(count_live_voters)"
    find_quorum "$CORE_MAX"
    print_gauge quorum "$quorum_size"
    print_gauge restarts_total "$(count_restarts)"
    for problem in $KNOWN_PROBLEMS; do
        flag_gauge "problem{cause=\"$problem\"}" [ -e "/tmp/health/$problem" ]
    done
    if [ -n "$cpu_percent" ]; then print_gauge cpu_utilization "${cpu_percent}e-2"; fi
    if [ "$is_core" = yes ]; then
        flag_gauge storage_writable can_save
        flag_gauge writes_failing [ -e /tmp/writes-failing ]
        echo "$application_gauges"
    fi
    if includes report-worker.sh; then print_worker_metrics; fi
    print_request_metrics
    print_gauge last_update_timestamp_seconds "$(now)"
}
read_node_metrics() { # sets `node_metrics`
    node_metrics=''
    response=$(get 127.0.0.1 "$API_PROMETHEUS_METRICS") || return
    node_metrics=$(printf '%s\n' "$response" | awk -f "$SUPERVISOR/reporter/node-metrics.awk")
    measure_heap
}
publish_metrics() {
    if [ "$is_core" = yes ]; then observe_application_gauges; fi
    read_node_metrics
    own_metrics=$(print_metrics)
    if printf '%s\n' "$own_metrics" "$node_metrics" 2>/dev/null >/tmp/metrics; then
        mv /tmp/metrics /tmp/health/metrics.txt
    else
        echo "$own_metrics" >/tmp/health/metrics.txt # /tmp is full, but our metrics fit into the old file's space
    fi
}
