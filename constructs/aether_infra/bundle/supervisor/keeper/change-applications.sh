# Carry out the actions that `plan-applications.awk` plans.
#
# Reads: API_DEPLOY_BLUEPRINT API_SCALE APPLICATIONS FAST_INTERVAL KEY_APPLIED KEY_DESIRED KEY_EPOCH
#   OWN_GROUP REPAIRS SUPERVISOR connected_count record
# Sets: record

# Writes the next generation of `record`, with the running versions of some applications.
adopt_applications() { # `have` facts, ids of the applications
    next_generation=$(($(generation_of "$record") + 1))
    if is_newer "$(override "$KEY_EPOCH")" "$next_generation"; then next_generation=$(override "$KEY_EPOCH"); fi
    record=$(printf '%s\n' "$(record_rows "$record")" "$1" |
        awk -v generation="$next_generation" -v adopted="$2" \
            -f "$SUPERVISOR/generated/protocol.awk" -f "$SUPERVISOR/keeper/artifacts.awk" \
            -f "$SUPERVISOR/keeper/adopt-applications.awk")
    set_override "$KEY_DESIRED" "$record"
}
mark_applied() { # record
    set_override "$KEY_APPLIED" "$(generation_of "$1")"
}

has_blueprint() { # `have` facts, id
    echo "$1" | grep -qF "have $2 "
}
stage_slices() { # record, application, last stage or `all`
    wanted_slices "$1" |
        awk -v id="$2" -v last="$3" -v nodes="$connected_count" -v repairs="$REPAIRS" -f "$SUPERVISOR/keeper/select-stage.awk"
}
send_stage() { # record, application, last stage or `all`, and '' if the autoscaler may lower the counts
    stage_slices "$@" | apply_blueprint "$2" ${4+"$4"}
}
apply_stage() { # as for `send_stage`
    send_stage "$@" && return
    upload_jars "$1" "$2"
    send_stage "$@"
}
# Applies the blueprint twice, so that a rollback restores the first copy instead of stopping the application
# (`ClusterDeploymentManager.capturePreviousBlueprint`). Only the second copy pins the counts, so if that write is lost,
# the next plan repeats both.
reset_application() { # record, application
    apply_stage "$1" "$2" all '' && apply_stage "$1" "$2" all
}
has_recorded_slices() { # record, application
    [ "$(observe_blueprint "$2" | cut -d ' ' -f 3 | sort)" = "$(stage_slices "$1" "$2" all | cut -d ' ' -f 1 | sort)" ]
}
start_application() { # record, application, last stage or `all`, `have` facts
    has_blueprint "$4" "$2" || upload_jars "$1" "$2"
    if [ "$3" = all ] && [ -s "$APPLICATIONS/$(jar_path "$2")" ]; then
        # Deploy the blueprint's JAR if it is saved, because only the JAR has the migrations and resources.
        post_json "$API_DEPLOY_BLUEPRINT" "{\"artifact\":\"$2\"}"
        deploy_status=$?
        # Another tool may have changed the blueprint but not its JAR. The slices in the record then take precedence.
        case $1 in *";current $2 $2 0 0 - "*) ;; *) return "$deploy_status" ;; esac
        if has_recorded_slices "$1" "$2"; then return; fi
    fi
    apply_stage "$1" "$2" "$3"
}
# Aether stops a slice only when its blueprint is deleted, so a slice without a blueprint gets a temporary one.
evict_slice() { # slice
    eviction=${OWN_GROUP}evict:1.0.0
    echo "$1 1" | apply_blueprint "$eviction" && pause "$FAST_INTERVAL" && delete_blueprint "$eviction"
}
act_on_application() { # action, application or slice, detail, `have` facts
    case $1 in
    adopt) adopt_applications "$4" "$2" && mark_applied "$record" && { [ -z "$3" ] || delete_blueprint "$3"; } ;;
    delete) delete_blueprint "$2" ;;
    evict) evict_slice "$2" ;;
    reset) if [ -n "$3" ]; then apply_stage "$record" "$2" "$3"; else reset_application "$record" "$2"; fi ;;
    scale) post_json "$API_SCALE" "{\"artifact\":\"${3% *}\",\"instances\":${3#* }}" ;;
    start) start_application "$record" "$2" "$3" "$4" ;;
    esac
}
