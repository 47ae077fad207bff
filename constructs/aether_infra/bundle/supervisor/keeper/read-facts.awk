# Read the facts from which `plan-applications.awk` plans, one per line.
#
#   want APPLICATION SLICE INSTANCES STAGE   the record has this slice, which starts after the slices of earlier stages
#   previous APPLICATION                     the record has this version for a rollback
#   have APPLICATION SLICE INSTANCES         a blueprint in the cluster has this slice
#   run SLICE ACTIVE ALL TARGET MINIMUM      the slice has instances; ALL excludes those that are unloading
#   lost SLICE                               no instance runs, and Aether will not start one
#   overdue APPLICATION                      the application has been in every plan for RETRY_INTERVAL
#   other SLICE ACTIVE ALL                   the same as `run`, for a version that has no target, as during a release
#   nodes COUNT                              this many core nodes are connected

function want_slice(application, slice, instances, stage) {
    recorded[without_version(application)] = owner[slice] = wanted_by[without_version(slice)] = application
    wanted[slice] = instances
    stage_of[slice] = stage
    is_known[without_version(slice)] = 1
}
function have_slice(application, slice) {
    has_blueprint[application] = has[application, slice] = is_known[without_version(slice)] = 1
}
function add_instances(slice, active_count, all_count, target_count, minimum_count) {
    is_listed[slice] = 1
    active[slice] = active_count
    all[slice] = all_count
    target[slice] = target_count
    minimum[slice] = minimum_count
}
function add_other(slice, active_count, all_count) {
    other_active[slice] = active_count
    other_all[slice] = all_count
}

$1 == "want" { want_slice($2, $3, $4, $5) }
$1 == "have" { have_slice($2, $3) }
$1 == "run" { add_instances($2, $3, $4, $5, $6) }
$1 == "previous" { is_previous[$2] = 1 }
$1 == "overdue" { is_overdue[$2] = 1 }
$1 == "other" { add_other($2, $3, $4) }
$1 == "lost" { is_lost[$2] = 1 }
$1 == "nodes" { nodes = $2 }
