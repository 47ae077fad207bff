# Measure how much of its CPU limit the container uses. Aether's own `cpu.usage` is the load average of the host.
#
# Reads: AETHER_INFRA_CPU_UNITS PROBE_INTERVAL SUPERVISOR
# Sets: cpu_percent

# Prints `QUOTA PERIOD` for each limit that may apply. Their ratio is a number of vCPUs.
# Fargate limits the task, whose cgroup a container cannot see, so AETHER_INFRA_CPU_UNITS has that limit.
read_cpu_limits() {
    echo "$AETHER_INFRA_CPU_UNITS 1024"
    cat /sys/fs/cgroup/cpu.max
    echo "$(cat /sys/fs/cgroup/cpu/cpu.cfs_quota_us) $(cat /sys/fs/cgroup/cpu/cpu.cfs_period_us)"
    echo "$(grep -c ^processor /proc/cpuinfo) 1"
}
# Sets `cpu_percent` to the average since the last measurement. A tick is 10 ms.
measure_cpu() {
    cpu_seconds=$(seconds_since "${measured_at:-0}")
    [ "$cpu_seconds" -ge "$PROBE_INTERVAL" ] || return
    ticks=$(cat /proc/[0-9]*/stat 2>/dev/null | awk -f "$SUPERVISOR/reporter/sum-cpu-ticks.awk")
    millicores=$(read_cpu_limits 2>/dev/null | grep '^[1-9]' | while read -r quota period; do
        echo $((1000 * quota / period))
    done | sort -n | head -n 1)
    if [ -n "$measured_at" ] && [ "$ticks" -ge "$last_ticks" ]; then
        cpu_percent=$((1000 * (ticks - last_ticks) / cpu_seconds / ${millicores:-1000}))
    fi
    measured_at=$(now) last_ticks=$ticks
}
