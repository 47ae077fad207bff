# Reconcile the cluster with the record of desired applications. Every core node saves the record; the leader applies it.
#
# Reads: API_APPLY_BLUEPRINT API_BLUEPRINT API_CONFIG API_CONFIG_OVERRIDES API_DEPLOY_BLUEPRINT API_DROPS_ROUTES
#   API_SCALE API_WRITE_ONCE APPLICATIONS CLUSTER_PEERS CORE_MAX FAST_INTERVAL INTERVAL_SECONDS NODE_ID RECORD
#   REQUEST_TIMEOUT RETRY_INTERVAL core expired_locks java locks own_host record
# Sets: last_locks locks record

write_override() { # key below aether-infra, value
    post_json "$API_CONFIG" "{\"key\":\"aether-infra.$1\",\"value\":\"$2\"}"
}
set_override() { # like write_override, but skips a write that would change nothing
    [ "$(override "$1")" = "$2" ] || write_override "$@"
}

# Writes the next generation of the record, with the running version of an application. It also drops the temporary
# blueprint of `evict`, which Aether Infra 0.6.0 could adopt.
adopt() { # applications
    record=$({
        record_rows "$record"
        echo "$have"
    } | awk -v generation=$((generation + 1)) -v adopted=" $* " '
    $2 ~ /^infra\.aether:/ { next }
    { base = $2; sub(/:[^:]*$/, "", base) }
    $1 == "current" || $1 == "previous" { row[++rows] = $0; name[rows] = base }
    $1 == "have" && index(adopted, " " $2 " ") {
        if (!(base in is_new)) added = added ";current " $2 " " $2 " 0 0 - " $2
        is_new[base] = 1
        added = added ";current " $2 " " $3 " " $4 " 0 - " $3
    }
    END {
        for (i = 1; i <= rows; i++) if (!(name[i] in is_new)) kept = kept ";" row[i]
        print generation kept added
    }')
    generation=$((generation + 1))
    set_override desired "$record"
}
apply_blueprint() { # id; standard input has `SLICE INSTANCES`
    awk -v id="$1" -v is_pinned="$API_DROPS_ROUTES" '
    BEGIN { print "id = \"" id "\"" }
    { print "[[slices]]\nartifact = \"" $1 "\"\ninstances = " $2 (is_pinned ? "\nminAvailable = " $2 : "") }
    ' >/tmp/blueprint.toml
    admin_request "$API_APPLY_BLUEPRINT" --header 'Content-Type: application/toml' --post-file /tmp/blueprint.toml >/dev/null
}
# Earlier stages leave one instance of each slice to the last: see `Rollout.prepare`.
apply_stage() { # application, last stage or `all`
    wanted_slices "$record" | awk -v id="$1" -v last="$2" '
    $1 == "want" && $2 == id && (last == "all" || $5 <= last) { print $3, $4 - (last != "all") }' | apply_blueprint "$1"
}
delete_blueprint() { # id
    delete_resource "$(route "$API_BLUEPRINT" "$1")"
}
slice_names() { # application; standard input has facts
    awk -v id="$1" '$1 != "previous" && $2 == id { print $3 }' | sort
}
start_application() { # application, last stage or `all`
    echo "$have" | grep -qF "have $1 " || upload_jars "$record" "$1"
    if [ "$2" = all ] && [ -s "$APPLICATIONS/$(jar_path "$1")" ]; then
        # The blueprint's JAR also has migrations and resources.
        post_json "$API_DEPLOY_BLUEPRINT" "{\"artifact\":\"$1\"}"
        deploy_status=$?
        # Another tool may have changed the blueprint without its JAR. Then the record counts.
        case $record in *";current $1 $1 0 0 - "*) ;; *) return "$deploy_status" ;; esac
        if [ "$(observe_blueprint "$1" | slice_names "$1")" = "$(wanted_slices "$record" | slice_names "$1")" ]; then return; fi
    fi
    apply_stage "$1" "$2" || { upload_jars "$record" "$1"; apply_stage "$1" "$2"; }
}
act_on_application() { # a line of `plan_applications`
    case $1 in
    adopt) adopt "$2" && set_override applied "$generation" && { [ -z "$3" ] || delete_blueprint "$3"; } ;;
    delete)
        # Where an update happens in place, the recorded version first takes its slices back, so that they keep serving.
        if [ -n "$3" ] && [ -z "$API_DROPS_ROUTES" ]; then start_application "$3" all; fi
        delete_blueprint "$2"
        ;;
    evict) echo "$2 1" | apply_blueprint infra.aether:evict:1.0.0 && pause "$FAST_INTERVAL" &&
        delete_blueprint infra.aether:evict:1.0.0 ;;
    reset) apply_stage "$2" "${3:-all}" || { upload_jars "$record" "$2"; apply_stage "$2" "${3:-all}"; } ;;
    scale) post_json "$API_SCALE" "{\"artifact\":\"$3\",\"instances\":$core}" ;;
    start) start_application "$2" "$3" ;;
    esac
}
# `planned_since` has a line `APPLICATION TIME` for each application of the last plan.
list_overdue() {
    echo "$planned_since" | awk -v limit=$(($(now) - RETRY_INTERVAL)) 'NF && $2 <= limit { print "overdue", $1 }'
}
report_stalled() { # `APPLICATION REASON;...`, for `aether-infra status`
    if [ "$1" = "$(override stalled)" ]; then return; fi
    log "stalled: ${1:-nothing}"
    if [ -n "$1" ]; then write_override stalled "$1"; else delete_resource "$API_CONFIG/aether-infra.stalled"; fi
}
track_plan() { # plan
    report_stalled "$(printf '%s\n' "$(list_overdue)" "$1" | awk '
    $1 == "overdue" { is_overdue[$2] = 1; next }
    $1 != "ignore" && $2 in is_overdue {
        reason = $1 == "wait" ? "waits " substr($0, length($2) + 7) : "waits for Aether to " $1 " it: see the log of the leader"
        printf "%s%s %s", (reasons++ ? ";" : ""), $2, reason
    }')"
    planned_since=$(printf '%s\n' "$planned_since" - "$1" | awk -v time="$(now)" '
    $0 == "-" { is_plan = 1; next }
    !is_plan { since[$1] = $2 }
    is_plan && NF && !seen[$2]++ { print $2, ($2 in since ? since[$2] : time) }')
}
converge() { # the ids of the connected nodes
    # A deployment that starts meanwhile shows in the locks, so they are read last.
    have=$(observe_blueprints) && slice_facts=$(observe_slices) && read_overrides || return
    [ -z "$locks" ] && [ "$(override desired)" = "$record" ] || return
    applied_state=$(override applied) is_changing=yes
    case $record in *';current infra.aether:'*) adopt; return ;; esac
    case $applied_state in replacing\ *)
        # The CLI was interrupted, and may have started a different JAR under the recorded coordinates.
        interrupted=$(echo "$applied_state" | cut -d ' ' -f 2)
        if [ -z "$API_WRITE_ONCE" ] && echo "$have" | grep -qF "have $interrupted "; then delete_blueprint "$interrupted"; fi
        upload_jars "$record"
        set_override applied 0
        return
        ;;
    esac
    is_applied=no
    if [ "$applied_state" = "$generation" ] || { [ -z "$record" ] && [ -z "$applied_state" ]; }; then is_applied=yes; fi
    connected_core=$(echo "$CLUSTER_PEERS" | tr , '\n' | cut -d : -f 1 | grep -cxF -- "$1")
    plan=$(printf '%s\n' "$(wanted_slices "$record")" "$have" "$slice_facts" "$(list_overdue)" "nodes $connected_core" |
        plan_applications "$is_applied")
    track_plan "$plan"
    echo "$plan" | grep -q '^delete ' || set_override applied "$generation"
    if ! echo "$plan" | grep -qvE '^(ignore |$)'; then
        last_plan='' is_changing=no
        return
    fi
    # `last_plan` has a line `TIME ACTION` for each action that is too recent to be repeated.
    # A reset with a stage is repeated sooner, because the application is down.
    last_plan=$(echo "$last_plan" | awk -v time="$(now)" -v slow="$RETRY_INTERVAL" -v fast=$((2 * FAST_INTERVAL)) '
    time - $1 < ($2 == "reset" && NF == 4 ? fast : slow)')
    while read -r action name action_detail; do
        case $action in wait | ignore) continue ;; esac
        if has_line "$(echo "$last_plan" | cut -d ' ' -f 2-)" "$action $name $action_detail"; then continue; fi
        log "generation $generation: $action $name $action_detail"
        act_on_application "$action" "$name" "$action_detail" </dev/null || log "failed: $action $name"
        last_plan=$(printf '%s\n' "$last_plan" "$(now) $action $name $action_detail")
    done <<END
$plan
END
}

# The cluster's repository expects copies on all listed nodes. Its requests time out while two of them are missing.
has_repository() {
    [ "$(count is_live)" -ge $((core - 2)) ]
}
exchange_record() {
    record=$(override desired) saved=$(read_saved_record)
    generation=$(generation_of "$record")
    if [ -z "$record" ] && [ -n "$(override applications)" ]; then
        # Only nodes that write format 1 set that key. Their running blueprints are newer than any saved list.
        have=$(observe_blueprints) || return
        adopt "$(echo "$have" | cut -d ' ' -f 2 | tr '\n' ' ')" && set_override applied "$generation" || return
    elif [ "$(generation_of "$saved")" -gt "$generation" ]; then
        log "restoring generation $(generation_of "$saved") of the applications"
        set_override desired "$saved" || return
        record=$saved generation=$(generation_of "$saved")
    fi
    storage=ok
    if [ -n "$record" ] && [ "$record" != "$(cat "$RECORD" 2>/dev/null)" ]; then
        if [ $(($(now) - save_failed_at)) -ge "$RETRY_INTERVAL" ] && has_repository; then
            save_record "$record"
            case $? in
            0) saved=$record save_problem=ok is_pruned=no fetched_at=$(now) fetch_interval=$RETRY_INTERVAL ;;
            1) save_failed_at=$(now) save_problem=incomplete ;;
            *) save_failed_at=$(now) save_problem=unwritable ;;
            esac
        fi
        storage=$save_problem
    elif ! is_writable; then
        storage=unwritable
    fi
    report="$(generation_of "$saved") $storage $((4 * INTERVAL_SECONDS))"
    if [ "$storage" != ok ] && [ "$(override "node.$NODE_ID")" != "$report" ]; then
        log "cannot save the applications in $APPLICATIONS: $storage"
    fi
    set_override "node.$NODE_ID" "$report" || return
    # Aether's API lists no addresses, and the CLI needs another node if its own stops.
    own_address=$(timeout "$REQUEST_TIMEOUT" getent ahostsv4 "$own_host" 2>/dev/null | awk '{ print $1; exit }')
    if [ -n "$own_address" ]; then set_override "address.$NODE_ID" "$own_address" || true; fi
}
# One round on a core node that is connected to its cluster. Sets `is_changing` if the next one should follow soon.
keep_applications() { # the leader's id, the ids of the connected nodes
    is_changing=no
    [ -n "$API_CONFIG_OVERRIDES" ] || return
    # Nobody can renew a lock during an election, so its time starts again.
    if [ "$1" != "$last_leader" ]; then last_leader=$1 last_locks='' planned_since=''; fi
    read_overrides || return
    if [ "$1" = "$NODE_ID" ]; then
        for lock_key in $expired_locks; do
            log "removing the expired lock of an interrupted deployment"
            delete_resource "$API_CONFIG/$lock_key"
        done
    fi
    exchange_record || return
    if [ -n "$locks" ]; then
        is_changing=yes last_plan='' planned_since=''
        return
    fi
    if [ "$saved" = "$record" ]; then
        if [ "$uploaded_by" != "$java" ] && has_repository && upload_jars "$record"; then uploaded_by=$java; fi
        if [ "$is_pruned" = no ]; then prune_jars "$record"; fi
        is_pruned=yes
        # A JAR from a remote repository is never found, so the interval grows.
        if [ $(($(now) - fetched_at)) -ge "$fetch_interval" ] && has_repository; then
            fetch_missing_jars "$record"
            fetched_at=$(now) fetch_interval=$((2 * fetch_interval))
        fi
    fi
    reports=$(for id in $2; do override "node.$id"; done)
    if echo "$reports" | awk -v generation="$generation" '$2 == "ok" && $1 < generation { lags = 1 } END { exit !lags }'; then
        # A node can miss a write, and then keeps an older generation.
        if [ $(($(now) - agreed_at)) -ge "$RETRY_INTERVAL" ]; then
            agreed_at=$(now) && write_override desired "$record"
        fi
    else
        agreed_at=$(now)
    fi
    if [ "$1" != "$NODE_ID" ]; then return; fi
    reports=$(echo "$reports" | cut -d ' ' -f 1)
    # shellcheck disable=SC2086 # one argument for each report
    if is_settled "$generation" $((CORE_MAX / 2 + 1)) $reports; then
        converge "$2"
    else
        is_changing=yes
        track_plan 'wait * for a quorum of the core nodes to report their saved applications'
    fi
}
# The leader ends its pause when a deployment starts, so that it can take over quickly if the CLI is killed.
await_next_round() {
    if [ "$is_changing" = yes ]; then
        pause "$FAST_INTERVAL"
    elif [ "$last_leader" != "$NODE_ID" ]; then
        pause "$INTERVAL_SECONDS"
    else
        paused_seconds=$FAST_INTERVAL
        while pause "$FAST_INTERVAL" && [ "$paused_seconds" -lt "$INTERVAL_SECONDS" ]; do
            raw_overrides=$(get 127.0.0.1 "$API_CONFIG_OVERRIDES") || return
            case $raw_overrides in *'"aether-infra.lock.'*) return ;; esac
            paused_seconds=$((paused_seconds + FAST_INTERVAL))
        done
    fi
}
last_leader='' last_locks='' locks='' last_plan='' planned_since='' agreed_at=0 is_changing=no
save_failed_at=0 save_problem=ok is_pruned=yes uploaded_by='' fetched_at=0 fetch_interval=$RETRY_INTERVAL
