# Every core node's work: keep the newest record both in the cluster and on this node's disk, with its JARs.
#
# Each node reports `GENERATION STORAGE UPDATES` in the key `node.ID`: see `NodeReport` in `applications/desired.py`.
#
# Reads: API_CONFIG_OVERRIDES APPLICATIONS CORE_MAX KEY_ADDRESS KEY_APPLICATIONS
#   KEY_DESIRED KEY_EPOCH KEY_NODE NODE_ID RECORD REPAIRS RETRY_INTERVAL have jar java lagging_since locks others own_address
#   own_host record saved sha1 storage stored uploaded_by
# Sets: have jar lagging_since own_address record saved sha1 storage stored uploaded_by

REJECTED=/data/rejected-applications
known_record=unread
save_failed_at=0 save_problem=ok is_pruned=yes uploaded_by='' fetched_at=0 fetch_interval=$RETRY_INTERVAL

# Sets `newest` to the newest of a record and the peers' records. Returns 1 unless a quorum responds. This node's own
# keys can be incomplete or old, because a write during its start makes it skip the sync (`RabiaEngine.advancePhase`).
find_newest_record() { # record
    newest=$1 counted_nodes=1
    for host in $others; do
        response=$(get "$host" "$API_CONFIG_OVERRIDES") || continue
        counted_nodes=$((counted_nodes + 1)) response=$(printf %s "$response" | json_get "$KEY_DESIRED")
        if ! is_newer "$newest" "$response"; then newest=$response; fi
    done
    is_quorum "$counted_nodes" "$CORE_MAX"
}
is_newest() { # record
    find_newest_record "$1" && ! is_newer "$newest" "$1"
}
is_unchanged() { # record; returns 0 if no deployment has started since the record was read
    read_overrides && [ -z "$locks" ] && ! is_newer "$(override "$KEY_DESIRED")" "$1"
}
# Sets `record` to the cluster's record, after restoring that from disk if this node has saved a newer one.
restore_record() { # the saved record
    record=$(override "$KEY_DESIRED")
    if [ -z "$record" ] && [ -n "$(override "$KEY_APPLICATIONS")" ]; then
        # Only nodes that write format 1 set KEY_APPLICATIONS. Their running blueprints are newer than any saved list.
        have=$(observe_blueprints) || return
        adopt_applications "$have" "$(echo "$have" | cut -d ' ' -f 2 | tr '\n' ' ')" && mark_applied "$record"
    elif is_newer "$1" "$record"; then
        find_newest_record "$1" || return
        log "restoring generation $(generation_of "$newest") of the applications"
        set_override "$KEY_DESIRED" "$newest" && record=$newest
    fi
}
# Saves a record, at most once in RETRY_INTERVAL after a failure. Sets `save_problem`, and on success also `saved`.
try_to_save() { # record
    [ "$(seconds_since "$save_failed_at")" -ge "$RETRY_INTERVAL" ] || return
    save_record "$1"
    case $? in
    0) saved=$1 save_problem=ok is_pruned=no fetched_at=$(now) fetch_interval=$RETRY_INTERVAL ;;
    1) save_failed_at=$(now) save_problem=incomplete ;;
    *) save_failed_at=$(now) save_problem=unwritable ;;
    esac
}
report_storage() { # the saved record, `ok` or why this node cannot save
    if [ "$REPAIRS" = on ]; then report="$(generation_of "$1") $2 0"; else report="$(generation_of "$1") $2 1"; fi
    if [ "$2" != ok ] && [ "$(override "$KEY_NODE.$NODE_ID")" != "$report" ]; then
        log "cannot save the applications in /data: $2"
    fi
    set_override "$KEY_NODE.$NODE_ID" "$report"
}
# The CLI needs another node's address if the node that it uses stops, and Aether's API lists no addresses.
report_address() {
    own_address=$(resolve_host "$own_host" | head -n 1 | cut -d ' ' -f 1)
    if [ -n "$own_address" ]; then set_override "$KEY_ADDRESS.$NODE_ID" "$own_address" || true; fi
}
# Sets aside files that somebody has copied onto a running node, because their generation does not show their age. They
# are kept for `app restore`, and the cluster's record is saved again. Only a cluster without deployments uses them.
reject_copied_record() {
    [ "$known_record" != unread ] && [ -n "$saved" ] && [ "$saved" != "$known_record" ] || return 0
    [ -n "$locks" ] || [ -n "$(override "$KEY_DESIRED")" ] || return 0
    [ "$saved" != "$(override "$KEY_DESIRED")" ] || return 0
    log "ignoring the files that were copied to $APPLICATIONS: use aether-infra app restore. They are in $REJECTED"
    rm -rf "$REJECTED"
    cp -R "$APPLICATIONS" "$REJECTED"
    rm -f "$RECORD" "$APPLICATIONS/deployed"
    saved=''
}
# An unreadable disk looks empty, so `known_record` is kept. Otherwise the record would count as copied when it returns.
remember_saved_record() {
    if [ -n "$saved" ] || { [ "$known_record" = unread ] && [ "$storage" = ok ] && [ ! -e "$RECORD" ]; }; then
        known_record=$saved
    fi
}
# Writes the epoch, which `protocol.py` describes. It must precede the node's first report, for which the CLI waits.
report_epoch() {
    [ -n "$(override "$KEY_EPOCH")" ] || write_override "$KEY_EPOCH" "$(now)"
}
# Restores, saves and reports the record. Sets `record` to the cluster's record, and `saved` to the one on disk.
exchange_record() {
    saved=$(read_saved_record) storage=ok
    reject_copied_record
    restore_record "$saved" || return
    if [ -n "$record" ] && [ "$record" != "$(cat "$RECORD" 2>/dev/null)" ]; then
        try_to_save "$record"
        storage=$save_problem
    elif ! is_writable; then
        storage=unwritable
    fi
    remember_saved_record
    report_epoch && report_storage "$saved" "$storage" && report_address
}

maintain_jars() { # the saved record
    # If a deployment has started during the upload, the JARs of its record are uploaded later.
    if [ "$uploaded_by" != "$java" ] && upload_jars "$1" && is_unchanged "$1"; then uploaded_by=$java; fi
    if [ "$is_pruned" = no ]; then prune_jars "$1"; fi
    is_pruned=yes
    # The interval doubles, because a JAR from a remote repository is never found on the nodes.
    if [ "$(seconds_since "$fetched_at")" -ge "$fetch_interval" ]; then
        fetch_missing_jars "$1"
        fetched_at=$(now) fetch_interval=$((2 * fetch_interval))
    fi
}

has_lagging_node() { # record, reports
    for reported in $(echo "$2" | grep '^[0-9]* ok' | cut -d ' ' -f 1); do
        if [ "$reported" -lt "$(generation_of "$1")" ]; then return 0; fi
    done
    return 1
}
# Writes the record again if a node keeps reporting an older generation, because a node can miss a write.
repeat_record() { # record, reports
    if ! has_lagging_node "$@"; then
        lagging_since=''
    elif [ -z "$lagging_since" ]; then
        lagging_since=$(now)
    elif [ "$(seconds_since "$lagging_since")" -ge "$RETRY_INTERVAL" ]; then
        lagging_since=$(now)
        is_newest "$1" && write_override "$KEY_DESIRED" "$1"
    fi
}
# Returns 0 if a quorum has reported, and no node has a newer record. Some node of any quorum has the last deployment.
is_settled() { # record, reports
    counted_nodes=0
    for reported in $(echo "$2" | cut -d ' ' -f 1); do
        [ "$reported" -le "$(generation_of "$1")" ] || return
        counted_nodes=$((counted_nodes + 1))
    done
    is_quorum "$counted_nodes" "$CORE_MAX"
}
# Uploads the saved JARs, because the cluster's repository is in memory, and each restart loses one copy. Different
# builds of one version share their coordinates, so only the build that the current record names is uploaded.
upload_jars() { # record, optional application
    is_newest "$1" || return
    record_rows "$1" | {
        outcome=0
        while read -r _ application _ _ _ sha1 stored; do
            jar=$(jar_path "$stored")
            [ "${2:-$application}" = "$application" ] && [ -s "$APPLICATIONS/$jar" ] || continue
            [ "$sha1" = - ] || [ "$sha1" = "$(compute_checksum "$APPLICATIONS/$jar")" ] || continue
            is_unchanged "$1" || exit 1
            put_jar "$APPLICATIONS/$jar" "$jar"
            case $? in
            0) ;;
            8) outcome=1 ;; # the repository has rejected only this JAR
            *) exit 1 ;;
            esac
        done
        exit "$outcome"
    }
}
