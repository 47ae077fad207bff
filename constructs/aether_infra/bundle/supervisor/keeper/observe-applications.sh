# Print facts about the cluster's applications, and about those of a record. `read-facts.awk` lists them.
#
# Reads: API_BLUEPRINT API_BLUEPRINTS API_DROPS_ROUTES API_EVENTS API_LOADED_SLICES API_SLICES CORE_MAX KEY_DESIRED
#   NODE_ID SUPERVISOR core line overrides
# Sets: line

# The `case` only saves processes when no instance can be starting.
has_starting_instance() { # the list of slices
    case $1 in *LOAD* | *ACTIVAT*) ;; *) return 1 ;; esac
    printf %s "$1" | json_get 'slices * instances * state' | grep -qE '^(LOAD|ACTIVAT)'
}
# Prints the `run` and `lost` facts. Call `read_overrides` first.
observe_slices() {
    slices=$(get 127.0.0.1 "$API_SLICES") || return
    events=''
    if [ -n "$API_LOADED_SLICES" ] && has_starting_instance "$slices"; then
        events=$(get 127.0.0.1 "$API_EVENTS") || events=''
    fi
    { printf '%s\n' "${API_LOADED_SLICES:+$overrides}" && printf %s "$slices$events" | json_rows; } |
        awk -v node="$NODE_ID" -v minimums="$API_DROPS_ROUTES" \
            -f "$SUPERVISOR/generated/protocol.awk" -f "$SUPERVISOR/keeper/slice-facts.awk"
}
# Prints the `have` facts.
observe_blueprints() {
    response=$(get 127.0.0.1 "$API_BLUEPRINTS") || return
    for application in $(printf %s "$response" | json_get 'blueprints * id'); do
        observe_blueprint "$application" || return
    done
}
observe_blueprint() { # id
    response=$(get 127.0.0.1 "$(route "$API_BLUEPRINT" "$1")") || return
    printf %s "$response" | json_fields slices artifact instances | while read -r line; do echo "have $1 $line"; done
}
# Prints the `want` and `previous` facts. If Aether loses routes to other nodes, every core node runs every slice.
wanted_slices() { # record
    record_rows "$1" | awk -v everywhere="${API_DROPS_ROUTES:+$core}" -f "$SUPERVISOR/keeper/wanted-slices.awk"
}
# Reads the `want` and `run` facts, and prints `NAME RUNS IS_COMPLETE` for each application.
assess_applications() {
    awk -v nodes="$CORE_MAX" \
        -f "$SUPERVISOR/keeper/artifacts.awk" -f "$SUPERVISOR/keeper/assess-applications.awk" | sort
}
# Prints the cluster's record, or the saved record if that is newer or `overrides` is empty.
newest_record() { # the saved record
    set -- "$(override "$KEY_DESIRED")" "$1"
    if is_newer "$2" "$1"; then echo "$2"; else echo "$1"; fi
}
