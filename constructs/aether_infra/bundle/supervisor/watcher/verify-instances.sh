# Find out which instances this node really runs, and tell the other nodes and the CLI.
#
# Aether 1.0.0-alpha can list a running instance as starting, and a lost one as active: see `applications/instances.py`.
#
# Reads: API_LOADED_SLICES API_NODE_ROUTES API_SLICES FULL_ROUND_INTERVAL JOIN_TIMEOUT KEY_INACTIVE NODE_ID SUPERVISOR
#   can_write core has_joined inactive is_complete is_ready locks observed_at record_copy should_serve state
# Sets: has_lost_instance inactive is_complete is_needed is_suspended loaded_count runs_all

# Sets the variables that `assess-instances.awk` describes.
observe_instances() {
    running=$(observe_slices) || return
    loaded=''
    if [ -n "$running" ]; then loaded=$(get 127.0.0.1 "$API_LOADED_SLICES") || return; fi
    last_inactive=$inactive
    read -r runs_all is_complete loaded_count has_lost_instance is_needed inactive <<FIELDS
$({ printf %s "$loaded" | json_rows; echo "$running" | sort; } |
    awk -v core="$core" -f "$SUPERVISOR/keeper/artifacts.awk" -f "$SUPERVISOR/watcher/assess-instances.awk")
FIELDS
    if [ -n "$inactive" ]; then lacked_at=$observed_at; fi
    # An inactive slice is reported only in its second round, because writes during a start cause more wrong states.
    if [ -z "$inactive" ] || [ "$inactive" = "$last_inactive" ]; then
        set_override "$KEY_INACTIVE.$NODE_ID" "${inactive:--}"
    fi
}
# Remembers a missing instance, which leaves `inactive` if the autoscaler lowers the count, until the leader raises it.
has_lacked_slice() {
    [ -n "$lacked_at" ] && [ $((observed_at - lacked_at)) -lt "$JOIN_TIMEOUT" ]
}

# A core node joins only after the keeper's first round, and once the applications of its record have been restored.
observe_restore() {
    [ -e /tmp/kept ] || is_complete=no
    read_record_copy
    case $record_copy in *';current '*) [ -n "$running" ] || is_complete=no ;; esac
}
is_steady() {
    [ "$should_serve" = yes ] && [ "$is_complete" = yes ] && [ -z "$inactive" ] &&
        [ -z "$locks" ] && [ $((observed_at - assessed_at)) -lt "$FULL_ROUND_INTERVAL" ]
}
observe_applications() {
    if [ -z "$API_LOADED_SLICES" ]; then
        is_suspended=no
        return
    fi
    last_instances=$instance_documents
    instance_documents=$state$(get_all "$API_SLICES" "$API_LOADED_SLICES" "$API_NODE_ROUTES") &&
        [ "$instance_documents" = "$last_instances" ] && is_steady && return
    # A node may not join while its instances are unknown, so `is_complete` is `no` until they have been observed.
    assessed_at=$observed_at is_complete=no
    if [ "$state" = connected ] && [ "$can_write" = yes ] && read_overrides; then
        if [ "$is_ready" = yes ]; then is_suspended=no; fi
        observe_instances
        if [ "$has_joined" = no ]; then observe_restore; fi
    fi
    observe_routes
}
