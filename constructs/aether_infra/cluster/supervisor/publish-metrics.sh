# Publish metrics for Prometheus on the health port, which needs no API key. `docs/how-to/monitor.md` describes them.
#
# The JDK's web server derives the content type from the file's extension, and Prometheus 3 rejects an unknown one.
#
# Reads: API_PROMETHEUS_METRICS API_SLICES API_STATUS CORE_MAX METRICS_FILE_INTERVAL cpu_percent is_core
# Sets: nothing

gauge() { # name, value
    echo "aether_infra_$1 $2"
}
flag_gauge() { # name, command
    gauge "$1" "$(shift && if "$@"; then echo 1; else echo 0; fi)"
}
is_in_cluster() {
    [ -e /tmp/joined-once ] && cluster_status=$(get 127.0.0.1 "$API_STATUS") &&
        [ "$(printf %s "$cluster_status" | json_get leader)" != none ]
}
print_metrics() {
    flag_gauge core_node [ "$is_core" = yes ]
    flag_gauge joined is_in_cluster
    gauge core_nodes "$CORE_MAX"
    gauge core_nodes_seen "$(count_live_voters)"
    gauge quorum $((CORE_MAX / 2 + 1))
    if [ -n "$cpu_percent" ]; then gauge cpu_utilization "${cpu_percent}e-2"; fi
    if [ "$is_core" = yes ] && [ -n "$API_SLICES" ]; then
        flag_gauge storage_writable is_writable
        flag_gauge writes_failing [ -e /tmp/writes-failing ]
        read_overrides
        { wanted_slices "$(newest_record)" && observe_slices; } | assess_applications | awk -f application-metrics.awk
    fi
    gauge last_update_timestamp_seconds "$(now)"
    if [ -n "$API_PROMETHEUS_METRICS" ] && node_metrics=$(get 127.0.0.1 "$API_PROMETHEUS_METRICS"); then printf '%s\n' "$node_metrics"; fi
}
# It observes by itself, so that the metrics stay current while the supervisor waits or the node restarts.
publish_metrics() {
    while :; do
        measure_cpu
        probe_writes
        print_metrics >/tmp/metrics && mv /tmp/metrics /tmp/health/metrics.txt
        pause "$METRICS_FILE_INTERVAL"
    done
}
