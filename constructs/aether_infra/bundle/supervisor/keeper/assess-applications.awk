# Print `NAME RUNS IS_COMPLETE` for each application of the `want` and `run` facts, in a cluster of `nodes` core nodes.
# RUNS says whether every slice has an active instance, and IS_COMPLETE whether all instances are active, as 1 or 0.

function want_slice(name, slice) {
    owner[slice] = name
    runs[name] = is_complete[name] = 1
}
function add_instances(slice, active_count, target_count) {
    active[slice] = active_count
    target[slice] = target_count
}
function assess_slice(name, slice) {
    if (!active[slice]) runs[name] = is_complete[name] = 0
    if (active[slice] < target[slice] && active[slice] < nodes) is_complete[name] = 0
}

$1 == "want" { want_slice(without_version($2), $3) }
$1 == "other" { add_instances($2, $3, $4) }
$1 == "run" { add_instances($2, $3, $5) }
END {
    for (slice in owner) assess_slice(owner[slice], slice)
    for (name in runs) print name, runs[name], is_complete[name]
}
