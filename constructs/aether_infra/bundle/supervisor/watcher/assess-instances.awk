# Print `RUNS_ALL IS_COMPLETE LOADED HAS_LOST IS_NEEDED INACTIVE...` for a node of a cluster with `core` core nodes.
#
# Reads the JSON rows of the slices that the node has loaded, then the `run` facts.
#
#   RUNS_ALL     the node runs every active slice, or another version of it
#   IS_COMPLETE  no slice lacks an instance that the node could run
#   LOADED       the number of slices that the node has loaded
#   HAS_LOST     Aether lists an instance on the node as active although it is not loaded, and so will never start it
#   IS_NEEDED    the node has the only active instance of a slice
#   INACTIVE     the slices whose instance on the node is lost, lags behind an active one, or is missing although every
#                core node should have one.

function yes_or_no(condition) {
    return condition ? "yes" : "no"
}
function runs_all(    name) {
    for (name in is_lacking) if (!has_other[name]) return 0
    return 1
}
function assess_slice(slice, active, target, state) {
    if (state == "ACTIVE" && !is_loaded[slice]) state = "LOST"
    if (state == "ACTIVE") {
        if (active <= 1) is_needed = 1
        return
    }
    if (active < target || state != "NONE") is_incomplete = 1
    if (!active && state != "LOST") return # the slice is still starting on all nodes
    is_lacking[without_version(slice)] = 1
    if (state == "LOST") has_lost = 1
    if (state != "NONE" || target >= core) inactive = inactive " " slice
}

$1 == "slices" {
    is_loaded[$3] = 1
    loaded++
}
$1 == "other" && $5 == "ACTIVE" && is_loaded[$2] { has_other[without_version($2)] = 1 }
$1 == "run" { assess_slice($2, $3, $5, $7) }
END { print yes_or_no(runs_all()), yes_or_no(!is_incomplete), loaded + 0, yes_or_no(has_lost), yes_or_no(is_needed) inactive }
