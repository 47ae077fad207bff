# The keeper of a standalone worker: make it run the applications of the core nodes' record.
#
# /tmp/worker/generation  exists once this process runs some version of each application. It has the generation of the
#                         last record that the process has run completely, or 0
# /tmp/worker/lacks       names an application that the core nodes run, and of which this process can start no version
# /tmp/worker/delay       has the seconds from a failed start to the next restart, if an earlier restart has not helped
#
# Reads: CORE_MAX DOWNLOAD_STAGGER FAILED_VERSION_TIMEOUT FAST_INTERVAL FOLLOW_SECONDS FULL_ROUND_INTERVAL
#   INTERVAL_SECONDS KEY_LOCK LONGEST_RESTART_INTERVAL TURN_TIMEOUT WORKER applications directory has_custom_command
#   line needed_turn record round_at worker_rank
# Sets: directory failure_report needed_turn record round_at

follow_application() { # directory
    if is_wanted "$1/running" && runs_version "$1/running"; then
        finish_switch "$1"
    elif ! is_wanted "$1/excused" || [ "$(query_application "${1##*/}")" = runs ]; then
        has_changed=yes
        replace_version "$1"
    fi
}
# Returns 1 if the worker is still behind. Deletions come first, because another application may take over their slices.
follow_applications() {
    is_following=yes has_every_application=yes needed_turn='' lagging_applications=''
    list_applications
    for directory in $applications; do
        if [ -e "$directory/wanted" ]; then continue; fi
        has_changed=yes
        if stop_file "$directory/beside" && stop_file "$directory/running"; then rm -r "$directory"; else is_following=no; fi
    done
    for directory in $applications; do
        if [ ! -e "$directory/wanted" ] || follow_application "$directory"; then continue; fi
        is_following=no lagging_applications="$lagging_applications $directory"
        runs_version "$directory/running" || has_every_application=no
    done
    [ "$is_following" = yes ]
}
find_application() { # check; sets `directory` to the first that passes it
    for directory in $applications; do
        if "$1" "$directory"; then return; fi
    done
    return 1
}
is_unrecorded() { # directory
    [ -e "$1/kept" ]
}

has_failed() { # directory
    is_wanted "$1/failed"
}
# Prints the failed versions and their generation. That ends the wait of `app deploy`, so nothing is printed until every
# missing version has failed to start.
describe_failed_versions() {
    failed_versions=''
    for directory in $lagging_applications; do
        read_line "$directory/cause"
        has_failed "$directory" && [ -n "$line" ] || return
        failed_versions="$failed_versions${failed_versions:+; }$(head -n 1 "$directory/failed" | cut -d ' ' -f 1) $line"
    done
    if [ -n "$failed_versions" ]; then echo "[generation ${record%%;*}: $failed_versions]"; fi
}
fails_only_here() { # directory
    has_failed "$1" && [ "$(query_application "${1##*/}")" = runs ]
}
# A worker with a custom command never restarts for a version: that would end the container, and lose the old JARs.
is_restart_due() {
    [ "$has_custom_command" != yes ] && find_application fails_only_here || return
    read_line "$WORKER/delay"
    restart_delay=${line:-$FAILED_VERSION_TIMEOUT} failed_since=${failed_since:-$round_at} failed_name=${directory##*/}
    [ $((round_at - failed_since)) -ge "$restart_delay" ]
}
restart_for_version() {
    if [ "$restart_delay" -lt "$LONGEST_RESTART_INTERVAL" ]; then replace_file "$WORKER/delay" $((2 * restart_delay)); fi
    replace_file /tmp/restart "the deployed version of $failed_name does not start in this process"
}
# Restarts the worker, or returns it to the load balancer. Call it after an attempt, while /tmp/worker/leaving exists.
restart_or_return() {
    if [ "$needed_turn" = restart ] && [ -e "$WORKER/drained" ]; then
        restart_for_version
    elif [ -z "$needed_turn" ] && ! find_application has_lost_application; then
        rm -f "$WORKER/leaving" "$WORKER/drained"
    fi
}

# Workers that serve stagger their downloads, so that each core node sends JARs to few at once.
schedule_record() {
    attempted_record=$record follow_at=0 follow_delay=$FAST_INTERVAL behind_since=${behind_since:-$round_at}
    rank_worker
    download_wave=$((worker_rank / CORE_MAX))
    has_no_traffic || follow_at=$((round_at + (download_wave * FAST_INTERVAL) % DOWNLOAD_STAGGER))
}
is_follow_due() {
    [ -n "$record" ] && [ -e /tmp/connected ] && [ ! -e "$WORKER/lacks" ] && [ ! -e /tmp/restart ] || return
    if [ "$record" != "$attempted_record" ]; then schedule_record; fi
    if [ -e "$WORKER/leaving" ] && [ -n "$needed_turn" ]; then has_no_traffic; else [ "$round_at" -ge "$follow_at" ]; fi
}
# The time between attempts doubles, because each failed attempt leaves classes in the heap.
stay_behind() {
    behind_since=${behind_since:-$round_at}
    if [ "$follow_delay" -lt "$FULL_ROUND_INTERVAL" ]; then follow_delay=$((2 * follow_delay)); fi
    if [ "$has_every_application" = yes ] && [ ! -e "$WORKER/generation" ]; then overwrite_file "$WORKER/generation" 0; fi
    if is_restart_due; then needed_turn=${needed_turn:-restart}; fi
}
try_to_follow() {
    read_own_slices || return
    if follow_applications; then
        overwrite_file "$WORKER/generation" "${record%%;*}"
        set_flag "$WORKER/delay" false
        set_flag /tmp/health/behind find_application is_unrecorded
        behind_since='' failed_since='' follow_delay=$INTERVAL_SECONDS
    else
        stay_behind
    fi
    failure_report=$(describe_failed_versions)
    if [ -e "$WORKER/leaving" ]; then restart_or_return; fi
    follow_at=$(($(now) + follow_delay))
}
is_behind_for() { # seconds
    [ $((round_at - ${behind_since:-$round_at})) -ge "$1" ]
}
is_long_behind() {
    if [ "$needed_turn" = switch ] || [ -e "$WORKER/turn" ]; then
        is_behind_for "$TURN_TIMEOUT"
    else
        is_behind_for "$FOLLOW_SECONDS"
    fi
}
run_follower_round() {
    round_at=$(now) has_changed=no
    if update_record; then unread_since=''; else unread_since=${unread_since:-$round_at}; fi
    if is_follow_due; then try_to_follow; fi
    # Read the keys again, because the deployment's lock, which delays this worker's report, may be gone by now.
    if [ "$has_changed" = yes ] && has_core_row "$KEY_LOCK."; then read_core_keys; fi
    take_turn "$needed_turn"
    set_flag /tmp/health/no-record [ $((round_at - ${unread_since:-$round_at})) -ge "$FOLLOW_SECONDS" ]
    if is_long_behind; then set_flag /tmp/health/behind true; fi
    publish_report
    if [ "$has_changed" = yes ]; then prune_downloads; fi
}
# Only the workers that download in the first wave poll quickly during a deployment, so that the others add no load.
watches_deployment() {
    has_core_row "$KEY_LOCK." && rank_worker && [ "$worker_rank" -lt "$CORE_MAX" ]
}
await_follower_round() {
    if [ ! -e /tmp/joined-once ]; then
        pause 1
    elif watches_deployment; then
        download_ahead
        await_changed_keys
    else
        pause "$FAST_INTERVAL"
    fi
}
follow_record() {
    record=$(cat "$WORKER/record" 2>/dev/null)
    while :; do
        run_follower_round
        await_follower_round
    done
}
forget_process() {
    rm -f "$WORKER/generation" "$WORKER/lacks" "$WORKER/leaving" "$WORKER/drained"
    rm -f "$WORKER"/*/running "$WORKER"/*/beside "$WORKER"/*/failed
}
