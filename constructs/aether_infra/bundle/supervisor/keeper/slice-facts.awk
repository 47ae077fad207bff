# Print the `run`, `other` and `lost` facts for the JSON rows of the dynamic configuration, the slices and the events.
#
#   run SLICE ACTIVE ALL TARGET MINIMUM STATE   STATE is that of the instance on `node`, or NONE. MINIMUM is `-` unless
#                                               `minimums` is set
#   lost SLICE                                  all instances are listed as active, but each node reports that it lacks its own
#   other SLICE ACTIVE ALL STATE                instead of `run`, for a version that has no target
#
# Aether 1.0.0-alpha lists wrong states, which this program corrects as `applications/instances.py` does.

function add_instance(slice, instance, name, value) {
    instances[slice] = instance + 1
    if (name == "nodeId") node_of[slice, instance] = value
    if (name != "state") return
    state[slice, instance] = value
    listed_active[slice] += (value == "ACTIVE")
    all[slice] += (value !~ /^UNLOAD/)
}
function find_latest_events(    i) {
    for (i = 0; i < events; i++) {
        if (sub(/^DEPLOYMENT_/, "", event_type[i])) latest[detail[i, "artifact"], detail[i, "nodeId"]] = event_type[i]
    }
}

function latest_event(slice, instance) {
    return latest[field[slice, "artifact"], node_of[slice, instance]]
}
function is_reported_inactive(slice, instance) {
    return index(report[node_of[slice, instance]], " " field[slice, "artifact"] " ")
}
# The latest event says whether an instance has started. If Aether has discarded the events, the node's report does.
function has_started(slice, instance) {
    if (latest_event(slice, instance) != "") return latest_event(slice, instance) == "COMPLETED"
    return report[node_of[slice, instance]] != "" && !is_reported_inactive(slice, instance)
}
# While no instance is listed as active, a completed deployment may be a late event of the version that has stopped.
function trusts_events(slice,    i) {
    if (listed_active[slice]) return 1
    for (i = 0; i < instances[slice]; i++) if (latest_event(slice, i) != "COMPLETED") return 0
    return 1
}
function true_state(slice, instance) {
    if (state[slice, instance] ~ /^(LOAD|ACTIVAT)/ && trusts_events(slice) && has_started(slice, instance)) return "ACTIVE"
    return state[slice, instance]
}
# A version that has stopped may remain listed, even as active. Its target then belongs to another version, or is
# missing. Aether shows a missing target as an empty version with a minimum of 1.
function has_stopped(slice,    parts) {
    if (field[slice, "version"] == "") return field[slice, "minInstances"] <= 1
    split(field[slice, "artifact"], parts, ":")
    return parts[3] "" != field[slice, "version"]
}
function print_facts(slice,    i, active, own_state) {
    own_state = "NONE"
    for (i = 0; i < instances[slice]; i++) {
        active += (true_state(slice, i) == "ACTIVE" && !is_reported_inactive(slice, i))
        if (node_of[slice, i] == node) own_state = true_state(slice, i)
    }
    if (minimums && has_stopped(slice)) {
        print "other", field[slice, "artifact"], active + 0, all[slice] + 0, own_state
        return
    }
    print "run", field[slice, "artifact"], active + 0, all[slice] + 0, field[slice, "targetInstances"] + 0,
        (minimums ? field[slice, "minInstances"] + 0 : "-"), own_state
    if (listed_active[slice] && listed_active[slice] == all[slice] && !active) print "lost", field[slice, "artifact"]
}

BEGIN { FS = "\t" }
# aether-infra.inactive.NODE SLICES
sub("^" KEY_INACTIVE "[.]", "", $1) { report[$1] = " " $2 " " }
# slices SLICE NAME VALUE
$1 == "slices" && NF == 4 {
    is_slice[$2] = 1
    field[$2, $3] = $4
}
# slices SLICE instances INSTANCE NAME VALUE
$3 == "instances" && NF == 6 { add_instance($2, $4, $5, $6) }
# EVENT type VALUE
$2 == "type" { event_type[events++] = $3 }
# EVENT details NAME VALUE
$2 == "details" { detail[$1, $3] = $4 }
END {
    find_latest_events()
    for (slice in is_slice) print_facts(slice)
}
