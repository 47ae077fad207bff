# Start and stop one version of an application on a standalone worker. A version is a line `ID ARTIFACT STAGE SHA1` for
# each of its JARs, slices first.
#
# Reads: API_BLUEPRINTS API_EVENTS API_SLICES JOIN_TIMEOUT POLL_INTERVAL PUBLISH_SECONDS SUPERVISOR WRITE_TIMEOUT
#   artifact stage
# Sets: artifact stage

list_slices() { # version, optional last stage
    echo "$1" | while read -r _ artifact stage _; do
        if [ "$stage" != - ] && [ "$stage" -le "${2:-$stage}" ]; then echo "$artifact"; fi
    done
}
# Sets `listed_slices` to the slices with an instance in any state, and `active_slices` to those with an active one.
read_own_slices() {
    response=$(get 127.0.0.1 "$API_SLICES") && response=$(printf %s "$response" | json_rows) || return
    response=$(echo "$response" | awk -f "$SUPERVISOR/standalone/own-slices.awk")
    listed_slices=$(echo "$response" | cut -d ' ' -f 1) active_slices=$(echo "$response" | sed -n 's/ ACTIVE$//p')
}
are_active() { # slices
    for own_slice in $1; do
        has_line "$active_slices" "$own_slice" || return
    done
}
is_blueprint_gone() { # id
    response=$(get 127.0.0.1 "$API_BLUEPRINTS") && ! has_line "$(printf %s "$response" | json_get 'blueprints * id')" "$1"
}
send_slices() { # id, slices. Unlike a blueprint in a JAR, this one runs no migration
    echo "$2" | sed 's/$/ 1/' | apply_blueprint "$1"
}
start_stage() { # id, slices
    send_slices "$@" || return
    sent_at=$(now)
    until sleep "$POLL_INTERVAL" && read_own_slices && are_active "$2"; do
        # Aether removes a blueprint whose slice cannot load.
        if is_blueprint_gone "$1" || [ "$(seconds_since "$sent_at")" -ge "$JOIN_TIMEOUT" ]; then return 1; fi
    done
}
# Starts the slices stage by stage, because a slice fails if it starts together with a slice that it calls.
start_version() { # version
    log "starting ${1%% *}"
    for last_stage in $(echo "$1" | cut -d ' ' -f 3 | grep -vx -e - | sort -nu); do
        start_stage "${1%% *}" "$(list_slices "$1" "$last_stage")" || return
    done
    pause "$PUBLISH_SECONDS"
}
# The record has no stages for a blueprint that has `resources.toml`, or comes from another tool. Its slices can still
# start one by one, because Aether's Maven plugin lists each slice after the slices that it calls.
has_unordered_slices() { # version
    [ "$(list_slices "$1" 0 | grep -c .)" -gt 1 ]
}
start_in_order() { # version
    started_slices=''
    for next_slice in $(list_slices "$1"); do
        started_slices=$(printf '%s\n' "$started_slices" "$next_slice" | grep .)
        start_stage "${1%% *}" "$started_slices" || return
    done
    pause "$PUBLISH_SECONDS"
}
# Prints the cause of the last failed instance, or nothing if no instance has failed, for example because it hangs.
explain_failed_start() { # the time at which it began
    get 127.0.0.1 "$API_EVENTS?since=$(date -u -d "@$1" +%FT%TZ)" | json_rows |
        LC_ALL=C awk -f "$SUPERVISOR/standalone/failure-cause.awk"
}
# Returns 1 if a slice keeps running, and 2 if that is unknown.
await_stop() { # slices
    sent_at=$(now)
    while sleep "$POLL_INTERVAL" && [ "$(seconds_since "$sent_at")" -lt "$JOIN_TIMEOUT" ]; do
        read_own_slices || continue
        echo "$listed_slices" | grep -qxF "$1" || return 0
        [ "$(seconds_since "$sent_at")" -lt "$WRITE_TIMEOUT" ] || ! echo "$active_slices" | grep -qxF "$1" || return 1
    done
    return 2
}
# Stops a version, except for the slices that the remaining version also has.
stop_version() { # version, optional remaining version
    log "stopping ${1%% *}"
    remaining_slices=${2:+$(list_slices "$2")}
    set -- "${1%% *}" "$(list_slices "$1" | grep -vxF -e "$remaining_slices")"
    delete_blueprint "$1"
    if [ -z "$2" ]; then
        is_blueprint_gone "$1"
        return
    fi
    await_stop "$2" && return
    # The slice autoscaler can detach a slice from its blueprint, so apply the blueprint again, and then delete it.
    [ $? = 1 ] && send_slices "$@" && delete_blueprint "$1" && await_stop "$2"
}
