# Print the actions that make the cluster's applications converge on the record, for the facts of `read-facts.awk`.
#
# `is_applied` is `yes` if the record has been applied, so that any other blueprint was deployed on purpose.
# `repairs` is `on` if two versions can run side by side. An application waits only for the blueprints that share its
# name or one of its slices.
#
# Without the repairs, applying a blueprint arms Aether's all-or-nothing rollback until each slice has started another
# instance. If a node then cannot load a slice, Aether stops the application on all nodes
# (`ClusterDeploymentManager.rollbackBlueprintForArtifact`). So `scale` adds the instances of a running application, and
# its blueprint is applied again only once every core node runs the application.
#
#   adopt APPLICATION [OLD]        another tool has deployed the application: add it to the record, in place of OLD
#   delete APPLICATION [RECORDED]  delete its blueprint. RECORDED is the recorded version, if that has a blueprint too.
#                                  An application with a lost slice is deleted so that it can start again
#   start APPLICATION STAGE        start its slices up to a stage, or `all`
#   reset APPLICATION STAGE        apply its blueprint again, because Aether has ignored it
#   reset APPLICATION              apply its blueprint twice while a slice runs on every node, because the autoscaler
#                                  has changed the counts, or another slice has no instance. See `reset_application`
#   scale APPLICATION SLICE COUNT  request the missing instances, because Aether does not replace a failed instance
#   evict SLICE                    stop a slice that belongs to no blueprint
#   wait APPLICATION REASON        nothing can be done yet
#   ignore APPLICATION             its blueprint is not in the record, but runs nothing

function keep_lowest(values, key, value) {
    if (!(key in values) || value < values[key]) values[key] = value
}
function keep_highest(values, key, value) {
    if (!(key in values) || value > values[key]) values[key] = value
}

# Two versions of a slice share one target. An `other` fact, which has no target, is stale unless both have a blueprint.
function add_other_versions(    application, blueprints, pair, parts) {
    for (application in has_blueprint) blueprints[without_version(application)]++
    for (pair in has) {
        split(pair, parts, SUBSEP)
        if (blueprints[without_version(parts[1])] > 1 && parts[2] in other_all) {
            add_instances(parts[2], other_active[parts[2]], other_all[parts[2]], 0, "-")
        }
    }
}

# Blueprints that differ from the record

function inspect_blueprint(application, slice,    holder) {
    if (slice in owner) holder = owner[slice]
    if (holder != application) is_foreign[application] = 1
    if (all[slice] && !((holder, slice) in has)) is_live[application] = 1
    if (!active[slice]) keep_lowest(pending, application, slice)
}
# After an interrupted release, the unrecorded version keeps serving until the recorded version runs.
function is_still_needed(application, current) {
    if (is_applied == "yes" || current == application || repairs != "on") return 0
    return is_down[current] && is_live[application] && !(application in pending)
}
function foreign_action(application, other,    is_leftover) {
    # An update can leave the old blueprint, and the slices that only the old blueprint lists.
    is_leftover = is_previous[application] && other != "" && !is_down[other]
    if (is_applied != "yes" || index(application, OWN_GROUP) == 1) return "delete " application " " other
    if (!is_live[application] && is_overdue[application]) return "ignore " application
    if (is_leftover && is_overdue[application]) return "delete " application " " other
    if (application in pending) return "wait " application " for " pending[application] " to start"
    if (is_leftover || !is_live[application]) return "wait " application " for its update to take effect"
    return "adopt " application " " other
}
function block_owners(application,    pair, parts, name) {
    for (pair in has) {
        split(pair, parts, SUBSEP)
        name = without_version(parts[2])
        if (parts[1] == application && name in wanted_by) blocker[wanted_by[name]] = application
    }
}
function plan_foreign(application,    name, current, action) {
    name = without_version(application)
    if (name in recorded) current = recorded[name]
    if (is_still_needed(application, current)) {
        print "wait", application, "for", current, "to replace it"
        return
    }
    action = foreign_action(application, current != application && current in has_blueprint ? current : "")
    print action
    if (action ~ /^ignore /) return
    blocker[current] = application
    block_owners(application)
}
function is_stray(slice) {
    return active[slice] && !(without_version(slice) in is_known)
}

# Applications of the record

function inspect_wanted(application, slice) {
    if (!active[slice]) is_down[application] = 1
    keep_highest(last_stage, application, stage_of[slice])
    if ((application, slice) in has) inspect_instances(application, slice)
    else keep_lowest(missing_stage, application, stage_of[slice])
}
function inspect_instances(application, slice) {
    if (is_lost[slice]) has_lost_slice[application] = 1
    if (active[slice] < all[slice]) is_busy[application] = 1
    if (!active[slice]) keep_lowest(starting, application, slice)
    if (active[slice] && active[slice] >= nodes) has_full_slice[application] = 1
    if (!(slice in is_listed)) keep_highest(ignored_stage, application, stage_of[slice])
    else if (minimum[slice] != "-") inspect_counts(application, slice) # without a minimum, Aether scales on purpose
}
function inspect_counts(application, slice) {
    if (minimum[slice] != wanted[slice] || target[slice] != wanted[slice]) has_drifted[application] = 1
    if (active[slice] < wanted[slice] || nodes < wanted[slice]) misses_node[application] = 1
    if (target[slice] < wanted[slice]) raises[application] = raises[application] "\n" scale_action(application, slice)
    else if (all[slice] < nodes) keep_lowest(lacking, application, slice)
}
# Aether rejects a count below the minimum, which the autoscaler can raise.
function scale_action(application, slice) {
    return "scale " application " " slice " " (minimum[slice] > wanted[slice] ? minimum[slice] : wanted[slice])
}
function may_reset(application) {
    return has_drifted[application] && !misses_node[application] && !is_busy[application]
}
function has_converged(application) {
    return !(application in missing_stage || application in starting || application in lacking ||
        application in ignored_stage || application in raises || may_reset(application))
}
# Returns the action for an application whose blueprint lacks some stages.
function staged_action(application,    stage) {
    if (application in starting) {
        if (application in ignored_stage) return "reset " application " " ignored_stage[application]
        return "wait " application " for " starting[application] " to start"
    }
    stage = missing_stage[application]
    return "start " application " " (stage == last_stage[application] ? "all" : stage)
}
function recorded_action(application) {
    if (has_lost_slice[application]) return "delete " application
    if (application in missing_stage) return staged_action(application)
    if (application in ignored_stage) return "reset " application (has_full_slice[application] ? "" : " all")
    if (application in raises) return substr(raises[application], 2)
    if (may_reset(application)) return "reset " application
    if (application in lacking && (!is_busy[application] || is_overdue[application])) {
        return scale_action(application, lacking[application])
    }
    if (application in starting) return "wait " application " for " starting[application] " to start"
    return "wait " application " for a missing instance of " lacking[application]
}
function plan_recorded(application) {
    if (has_converged(application)) return
    if (!(application in blocker)) print recorded_action(application)
    else if (blocker[application] != application) print "wait", application, "for the blueprint", blocker[application]
}

END {
    add_other_versions()
    for (slice in owner) inspect_wanted(owner[slice], slice)
    for (pair in has) {
        split(pair, parts, SUBSEP)
        inspect_blueprint(parts[1], parts[2])
    }
    for (application in is_foreign) plan_foreign(application)
    for (slice in is_listed) if (is_stray(slice)) print "evict", slice
    for (name in recorded) plan_recorded(recorded[name])
}
