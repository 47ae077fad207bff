# Decide how the cluster's applications converge on the record. No function here has side effects.
#
# Reads: CORE_MAX
# Sets: nothing

# Reads facts and prints actions, one per line. An application waits only for blueprints that have its name or slices.
#
#   want APPLICATION SLICE INSTANCES STAGE   the record has this slice; it starts after those of earlier stages
#   previous APPLICATION                     the record has this version for a rollback
#   have APPLICATION SLICE INSTANCES         a blueprint of the cluster has it
#   run SLICE ACTIVE ALL TARGET MINIMUM      it has instances; ALL excludes those that are unloading
#   lost SLICE                               no instance runs, and Aether will not start one
#   overdue APPLICATION                      it has been in every plan for a while
#   nodes COUNT                              this many core nodes are connected
#
#   adopt APPLICATION [OLD]        it was deployed with another tool: add it to the record, in place of an old id
#   delete APPLICATION [RECORDED]  delete its blueprint; the recorded version of the application has one too. An
#                                  application with a lost slice is deleted so that it can start again
#   start APPLICATION STAGE        start its slices up to a stage, or `all`
#   reset APPLICATION [STAGE]      apply its blueprint again: a slice has no instance, or else the scaler has changed it
#   scale APPLICATION SLICE        ask for its missing instances. Aether does not replace one that has failed, and unlike
#                                  `reset`, this cannot stop the application if the instance fails again
#   evict SLICE                    stop a slice that belongs to no blueprint
#   wait APPLICATION REASON        nothing can be done yet
#   ignore APPLICATION             its blueprint is not in the record, but runs nothing
plan_applications() { # `yes` if the record has been applied, so that any other blueprint was deployed on purpose
    awk -v is_applied="$1" '
    function base(artifact) { sub(/:[^:]*$/, "", artifact); return artifact }
    function first_of(one, other) { return one == "" || other < one ? other : one }
    $1 == "want" {
        recorded[base($2)] = owner[$3] = wanted_by[base($3)] = $2
        count[$3] = $4; stage[$3] = $5; known[base($3)] = 1
    }
    $1 == "have" { present[$2] = has[$2, $3] = known[base($3)] = 1 }
    $1 == "run" { listed[$2] = 1; active[$2] = $3; all[$2] = $4; target[$2] = $5; minimum[$2] = $6 }
    $1 == "previous" || $1 == "overdue" || $1 == "lost" { is[$1, $2] = 1 }
    $1 == "nodes" { nodes = $2 }
    END {
        for (slice in owner) if (!active[slice]) is_down[owner[slice]] = 1
        for (pair in has) {
            split(pair, part, SUBSEP); application = part[1]; slice = part[2]
            holder = slice in owner ? owner[slice] : ""
            if (holder != application) foreign[application] = 1
            if (all[slice] && !((holder, slice) in has)) is_live[application] = 1
            if (!active[slice]) pending[application] = first_of(pending[application], slice)
        }
        for (application in foreign) {
            current = base(application) in recorded ? recorded[base(application)] : ""
            other = current != application && current in present ? current : ""
            # From 1.0-rc4 on, an update keeps the old blueprint, and the slices that only it has.
            is_leftover = is["previous", application] && other != "" && !is_down[other]
            if (is_applied != "yes" || application ~ /^infra\.aether:/) print "delete", application, other
            else if (!is_live[application] && is["overdue", application]) { print "ignore", application; continue }
            else if (is_leftover && is["overdue", application]) print "delete", application, other
            else if (pending[application] != "") print "wait", application, "for", pending[application], "to start"
            else if (is_leftover || !is_live[application]) print "wait", application, "for its update to take effect"
            else print "adopt", application, other
            blocker[current] = application
            for (slice in wanted_by) for (pair in has) {
                split(pair, part, SUBSEP)
                if (part[1] == application && base(part[2]) == slice) blocker[wanted_by[slice]] = application
            }
        }
        for (slice in listed) if (active[slice] && !(base(slice) in known)) print "evict", slice
        for (name in recorded) {
            application = recorded[name]
            first = last = ignored = -1; has_drifted = is_lost = is_busy = 0; starting = lacking = ""
            for (slice in owner) {
                if (owner[slice] != application) continue
                if (stage[slice] > last) last = stage[slice]
                if (!((application, slice) in has)) {
                    if (first < 0 || stage[slice] < first) first = stage[slice]
                    continue
                }
                is_lost += is["lost", slice]; is_busy += (active[slice] < all[slice])
                if (!active[slice]) starting = first_of(starting, slice)
                if (!(slice in listed)) { has_drifted = 1; if (stage[slice] > ignored) ignored = stage[slice] }
                # Only a release with a minimum has pinned counts. The others scale on purpose.
                else if (minimum[slice] != "-" && (minimum[slice] != count[slice] || target[slice] != count[slice])) has_drifted = 1
                else if (minimum[slice] != "-" && all[slice] < nodes) lacking = first_of(lacking, slice)
            }
            if (first < 0 && !has_drifted && starting == "" && lacking == "") continue
            if (application in blocker) {
                if (blocker[application] != application) print "wait", application, "for the blueprint", blocker[application]
            } else if (is_lost) print "delete", application
            else if (first >= 0 && starting == "") print "start", application, (first == last ? "all" : first)
            else if (ignored >= 0) print "reset", application, (first < 0 ? "all" : ignored)
            else if (first < 0 && has_drifted) print "reset", application
            else if (first < 0 && lacking != "" && (!is_busy || is["overdue", application])) print "scale", application, lacking
            else if (starting == "") print "wait", application, "for a missing instance of", lacking
            else print "wait", application, "for", starting, "to start"
        }
    }' | sed 's/ $//' | sort
}

# Reads the `want` and `run` facts. Prints `NAME RUNS IS_COMPLETE` for each application, with 1 or 0: whether every slice
# has an active instance, and whether it has all of them.
assess_applications() {
    awk -v nodes="$CORE_MAX" '
    $1 == "want" { sub(/:[^:]*$/, "", $2); owner[$3] = $2; runs[$2] = complete[$2] = 1 }
    $1 == "run" { active[$2] = $3; target[$2] = $5 }
    END {
        for (slice in owner) {
            if (!active[slice]) runs[owner[slice]] = complete[owner[slice]] = 0
            if (active[slice] < target[slice] && active[slice] < nodes) complete[owner[slice]] = 0
        }
        for (name in runs) print name, runs[name], complete[name]
    }' | sort
}

# Whether the record in the cluster is the newest one. A deployment is saved by a quorum, so any quorum includes a node
# that has it.
is_settled() { # generation of the record, quorum, saved generation of each node that has reported
    settled_generation=$1 missing_reports=$2
    shift 2
    for reported in "$@"; do
        [ "$reported" -le "$settled_generation" ] || return
        missing_reports=$((missing_reports - 1))
    done
    [ "$missing_reports" -le 0 ]
}
