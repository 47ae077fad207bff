# Carry the applications from one cluster of slots to the next.
#
# Reads: API_CONFIG_OVERRIDES API_EARLIER_CONFIG_OVERRIDES FAST_INTERVAL JOIN_TIMEOUT KEY_APPLIED KEY_DESIRED others
#   record
# Sets: overrides record

copy_applications() ( # A slot without a volume would otherwise enter the next cluster empty.
    [ ! -e /tmp/health/data-hung ] || exit
    is_copied=no
    for source in $others; do
        # During an upgrade, the running cluster still has the API of an earlier version of Aether.
        for overrides_path in $API_CONFIG_OVERRIDES $API_EARLIER_CONFIG_OVERRIDES; do
            response=$(get "$source" "$overrides_path") && break
        done || continue
        overrides=$(printf %s "$response" | json_rows)
        record=$(override "$KEY_DESIRED")
        if ! is_newer "$record" "$(read_saved_record)" || save_record "$record"; then is_copied=yes; fi
    done
    [ "$is_copied" = yes ]
)
is_restored() {
    read_overrides && slice_facts=$(observe_slices) || return
    desired=$(newest_record "$(read_saved_record)")
    if [ -z "$desired" ]; then return; fi
    [ "$(override "$KEY_APPLIED")" = "$(generation_of "$desired")" ] &&
        ! printf '%s\n' "$(wanted_slices "$desired")" "$slice_facts" | assess_applications | grep -q ' 0$'
}
# Runs in the background. Creates /tmp/slot-restored once the applications run, or after JOIN_TIMEOUT.
keep_slot_applications() {
    joined_at=$(now)
    while :; do
        run_keeper_round
        if [ -e /tmp/slot-restored ]; then
            await_next_round
        else
            if is_restored || [ "$(seconds_since "$joined_at")" -ge "$JOIN_TIMEOUT" ]; then touch /tmp/slot-restored; fi
            pause "$FAST_INTERVAL"
        fi
    done
}
