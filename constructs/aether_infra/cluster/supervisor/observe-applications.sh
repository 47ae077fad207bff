# Read the keys of Aether Infra, the blueprints and the slices from the cluster.
#
# Nodes and the CLI communicate through keys of the cluster's dynamic configuration: see `desired.py`.
#
# Reads: API_BLUEPRINT API_BLUEPRINTS API_CONFIG_OVERRIDES API_DROPS_ROUTES API_EVENTS API_LOADED_SLICES API_SLICES
#   LOCK_TIMEOUT NODE_ID core last_locks locks overrides
# Sets: expired_locks last_locks locks overrides

# `locks` is empty if no lock is held. They expire when they have not changed for the time that their values state.
read_overrides() {
    overrides=$(get 127.0.0.1 "$API_CONFIG_OVERRIDES") || return
    overrides=$(printf %s "$overrides" | json_rows) || return
    locks=$(printf '%s\n' "$overrides" | grep '^aether-infra\.lock\.') expired_locks=''
    if [ "$locks" != "$last_locks" ]; then last_locks=$locks locks_renewed_at=$(now); fi
    if [ -z "$locks" ]; then return; fi
    if echo "$locks" | awk -v age=$(($(now) - locks_renewed_at)) -v fallback="$LOCK_TIMEOUT" '
        age < ($4 ? $4 : fallback) { exit 1 }'; then
        expired_locks=$(echo "$locks" | cut -f 1) locks=''
    fi
}
override() { # key below aether-infra
    printf '%s\n' "$overrides" | awk -F '\t' -v key="aether-infra.$1" '$1 == key { print $2 }'
}

# Prints `run SLICE ACTIVE ALL TARGET MINIMUM STATE`, with the state of the instance on this node. 1.0.0-alpha may keep
# listing a version that has stopped, even as active; such a row has the target of another version, or none, which shows
# as no version and a minimum of 1. It also lists wrong states, which are corrected as in `applications/instances.py`.
# Prints `lost SLICE` if all instances are listed as active, but each node reports that it lacks its own.
observe_slices() {
    slices=$(get 127.0.0.1 "$API_SLICES") || return
    events=''
    if [ -n "$API_LOADED_SLICES" ]; then
        case $slices in *'"LOAD'* | *'"ACTIVAT'*) events=$(get 127.0.0.1 "$API_EVENTS") || events='' ;; esac
    fi
    { printf '%s\n' "${API_LOADED_SLICES:+$overrides}" && printf %s "$slices$events" | json_rows; } |
        awk -F '\t' -v node="$NODE_ID" -v has_minimum="$API_DROPS_ROUTES" '
    sub(/^aether-infra\.inactive\./, "", $1) { inactive[$1] = " " $2 " " }
    $1 == "slices" && NF == 4 { field[$2, $3] = $4; slice[$2] = 1 }
    $3 == "instances" && $5 == "nodeId" { place[$2, $4] = $6; if ($6 == node) own[$2] = $4 }
    $3 == "instances" && $5 == "state" { state[$2, $4] = $6; listed[$2] += ($6 == "ACTIVE"); all[$2] += ($6 !~ /^UNLOAD/) }
    $2 == "type" { type[events++] = $3 }
    $2 == "details" { detail[$1, $3] = $4 }
    END {
        for (i = 0; i < events; i++) if (sub(/^DEPLOYMENT_/, "", type[i])) latest[detail[i, "artifact"], detail[i, "nodeId"]] = type[i]
        for (pair in place) {
            event[pair] = latest[field[pair + 0, "artifact"], place[pair]]
            pending[pair + 0] += (event[pair] != "COMPLETED")
        }
        for (pair in place) {
            i = pair + 0; report = inactive[place[pair]]; is_reported = index(report, " " field[i, "artifact"] " ")
            has_started = event[pair] == "" ? report != "" && !is_reported : event[pair] == "COMPLETED"
            if (state[pair] ~ /^(LOAD|ACTIVAT)/ && (listed[i] || !pending[i]) && has_started) state[pair] = "ACTIVE"
            active[i] += (state[pair] == "ACTIVE" && !is_reported)
        }
        for (i in slice) {
            split(field[i, "artifact"], part, ":")
            version = field[i, "version"]
            if (has_minimum && (version == "" ? field[i, "minInstances"] <= 1 : part[3] "" != version)) continue
            print "run", field[i, "artifact"], active[i] + 0, all[i] + 0, field[i, "targetInstances"] + 0,
                (has_minimum ? field[i, "minInstances"] + 0 : "-"), (i in own ? state[i, own[i]] : "NONE")
            if (listed[i] && listed[i] == all[i] && !active[i]) print "lost", field[i, "artifact"]
        }
    }'
}
# Prints `have APPLICATION SLICE INSTANCES`.
observe_blueprints() {
    blueprints=$(get 127.0.0.1 "$API_BLUEPRINTS") || return
    for application in $(printf %s "$blueprints" | json_get 'blueprints * id'); do
        observe_blueprint "$application" || return
    done
}
observe_blueprint() { # id
    blueprint=$(get 127.0.0.1 "$(route "$API_BLUEPRINT" "$1")") || return
    printf %s "$blueprint" | json_rows | awk -F '\t' -v application="$1" '
    $1 == "slices" && NF == 4 { field[$2, $3] = $4; slice[$2] = 1 }
    END { for (i in slice) print "have", application, field[i, "artifact"], field[i, "instances"] }'
}
# Prints the `want` and `previous` facts. In releases that lose routes to other nodes, every core node runs every slice:
# see `Dialect.drops_routes`.
wanted_slices() { # record
    record_rows "$1" | awk -v everywhere="${API_DROPS_ROUTES:+$core}" '
    $1 == "previous" { print $1, $2 }
    $1 == "current" && $4 > 0 { print "want", $2, $3, (everywhere ? everywhere : $4), $5 }'
}
# The cluster's record, or the saved one if that is newer or `overrides` is empty.
newest_record() {
    set -- "$(override desired)" "$(read_saved_record)"
    if [ "$(generation_of "$2")" -gt "$(generation_of "$1")" ]; then echo "$2"; else echo "$1"; fi
}
