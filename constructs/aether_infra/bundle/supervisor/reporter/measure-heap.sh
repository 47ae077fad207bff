# Estimate how much of the heap stays in use. `app deploy` adds its upload to the estimate: see `packaging/uploads.py`.
#
# Java's own figure dates from the last garbage collection: it lacks later uploads, and includes the buffers of an
# upload in progress. So the stored JARs are counted exactly, and Java's figure is used only for the rest of the heap.
#
# /tmp/heap-used  has the estimate for this process, in MiB
#
# Reads: HEAP_HOLD_SECONDS HEAP_SETTLE_SECONDS SUPERVISOR node_metrics
# Sets: used_heap_mib

# The lowest estimate, since Java reports nothing before its first major collection. An idle node needs less.
LEAST_HEAP_MIB=64
# The estimate is rounded up to this step, because each change of the estimate costs a write to the cluster.
HEAP_STEP_MIB=8

# Sets `rest_mib`, which rises at once but falls only later, so that a rejected release is not accepted a moment later.
estimate_rest() { # live MiB, stored MiB, time
    # A node that has restored its JARs before the first estimate has just had an upload too.
    if [ ! -e /tmp/heap-used ]; then
        last_live_mib='' last_stored_mib=0 settled_at=0 sampled_mib=0 rest_mib=0
    fi
    if [ "$2" != "$last_stored_mib" ]; then settled_at=$(($3 + HEAP_SETTLE_SECONDS)); fi
    if [ "$1" != "$last_live_mib" ] && [ "$3" -ge "$settled_at" ]; then sampled_mib=$(($1 - $2)); fi
    last_live_mib=$1 last_stored_mib=$2
    if [ "$sampled_mib" -lt "$LEAST_HEAP_MIB" ]; then sampled_mib=$LEAST_HEAP_MIB; fi
    if [ "$sampled_mib" -ge "$rest_mib" ] || [ "$3" -ge "$held_until" ]; then
        rest_mib=$sampled_mib held_until=$(($3 + HEAP_HOLD_SECONDS))
    fi
}
measure_heap() {
    # shellcheck disable=SC2046 # one argument for each figure
    set -- $(printf '%s\n' "$node_metrics" | awk -f "$SUPERVISOR/reporter/heap-figures.awk")
    [ "${3:-0}" -gt 0 ] || return
    estimate_rest "$1" "$2" "$(now)"
    used_mib=$(((rest_mib + $2 + HEAP_STEP_MIB - 1) / HEAP_STEP_MIB * HEAP_STEP_MIB))
    overwrite_file /tmp/heap-used "$used_mib"
    set_flag /tmp/health/heap [ $((5 * used_mib)) -gt $((4 * $3)) ]
}
read_used_heap() { # sets `used_heap_mib`, which is empty until the first estimate
    used_heap_mib=''
    { read -r used_heap_mib </tmp/heap-used; } 2>/dev/null
}
