# The leader's work: make the cluster's applications match the record.
#
# Reads: KEY_APPLIED KEY_DESIRED OWN_GROUP REPAIRS REPLACING SUPERVISOR connected_count have locks
#   record
# Sets: connected_count have is_changing

plan_applications() { # `yes` if the record has been applied
    awk -v is_applied="$1" -v repairs="$REPAIRS" \
        -f "$SUPERVISOR/generated/protocol.awk" -f "$SUPERVISOR/keeper/artifacts.awk" \
        -f "$SUPERVISOR/keeper/read-facts.awk" -f "$SUPERVISOR/keeper/plan-applications.awk" |
        sed 's/ $//' | sort
}
check_applied() { # record; prints yes or no
    set -- "$1" "$(override "$KEY_APPLIED")"
    if [ "$2" = "$(generation_of "$1")" ] || { [ -z "$1" ] && [ -z "$2" ]; }; then echo yes; else echo no; fi
}
# Restores the recorded JARs. An interrupted CLI may have started a different JAR under the recorded coordinates.
undo_replacement() { # record, application, `have` facts
    if has_blueprint "$3" "$2"; then delete_blueprint "$2"; fi
    upload_jars "$1"
    set_override "$KEY_APPLIED" 0
}
execute_plan() { # plan, `have` facts
    expire_actions
    while read -r action name detail; do
        case $action in wait | ignore) continue ;; esac
        if is_recent_action "$action $name $detail"; then continue; fi
        log "generation $(generation_of "$record"): $action $name $detail"
        act_on_application "$action" "$name" "$detail" "$2" </dev/null || log "failed: $action $name"
        remember_action "$action $name $detail"
    done <<END
$1
END
}
# Sets `is_changing` unless the applications have converged.
converge_applications() { # the ids of the connected nodes
    # The locks are read last, so that they reveal a deployment that has started during the other reads.
    have=$(observe_blueprints) && slice_facts=$(observe_slices) && read_overrides || return
    [ -z "$locks" ] && [ "$(override "$KEY_DESIRED")" = "$record" ] || return
    is_changing=yes
    case $record in *";current $OWN_GROUP"*)
        adopt_applications "$have" ''
        return
        ;;
    esac
    case $(override "$KEY_APPLIED") in "$REPLACING "*)
        undo_replacement "$record" "$(override "$KEY_APPLIED" | cut -d ' ' -f 2)" "$have"
        return
        ;;
    esac
    connected_count=$(core_ids | grep -cxF -- "$1")
    plan=$(printf '%s\n' "$(wanted_slices "$record")" "$have" "$slice_facts" "$(list_overdue)" \
        "nodes $connected_count" | plan_applications "$(check_applied "$record")")
    track_plan "$plan"
    echo "$plan" | grep -q -e '^delete ' -e ' to replace it$' || mark_applied "$record"
    if echo "$plan" | grep -qvE '^(ignore |$)'; then
        execute_plan "$plan" "$have"
    else
        forget_actions
        is_changing=no
    fi
}
