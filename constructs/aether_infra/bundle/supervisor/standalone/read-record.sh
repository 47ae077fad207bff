# Find out from the core nodes which applications a standalone worker must run.
#
# /tmp/worker/record    the last record that the worker has accepted
# /tmp/worker/epoch     the core nodes' key `epoch` at the last time that they had this record
# /tmp/worker/GROUP:NAME/
#     wanted            a line `ID ARTIFACT STAGE SHA1` for each JAR of the application; missing once it is deleted
#     kept              exists if the core nodes have lost the application, instead of deleting it
#
# Reads: API_CONFIG_OVERRIDES CORE_MAX HEALTH_PORT KEY_DESIRED KEY_EPOCH KEY_STALLED POLL_INTERVAL
#   REQUEST_TIMEOUT SUPERVISOR TAB WORKER applications core_keys directory queried_host quorum_size record round_at voter_hosts
# Sets: TAB WORKER applications core_keys directory queried_host record

WORKER=/tmp/worker
TAB=$(printf '\t')
NEWLINE='
'

# Each round queries one core node, in turn. Sets `core_keys` to the rows of its dynamic configuration.
query_next_core_node() {
    # shellcheck disable=SC2086 # one argument for each host
    set -- ${unqueried_hosts:-$voter_hosts}
    queried_host=$1
    shift
    unqueried_hosts=$*
    read_core_keys
}
read_core_keys() {
    response=$(get "$queried_host" "$API_CONFIG_OVERRIDES") || response=''
    if [ "$response" != "$parsed_response" ]; then
        parsed_response=$response core_keys=$(printf %s "$response" | json_rows)
    fi
    [ -n "$core_keys" ]
}
# Returns as soon as the keys of the last queried core node change, or after about two seconds.
await_changed_keys() {
    for _ in 1 2 3 4 5 6 7 8 9 10; do
        sleep "$POLL_INTERVAL"
        [ "$(get "$queried_host" "$API_CONFIG_OVERRIDES")" = "$parsed_response" ] || return 0
    done
}
print_core_key() { # key
    printf '%s\n' "$core_keys" | select_rows "$1"
}
has_core_row() { # its start
    core_rows=$NEWLINE$core_keys$NEWLINE
    case $core_rows in *"${NEWLINE}$1"*) ;; *) return 1 ;; esac
}
has_core_key() { # key, value
    has_core_row "$1$TAB$2$NEWLINE"
}
# Prints the record of a quorum. An unapplied record can still be undone, so only a worker without a record accepts one.
print_agreed_record() {
    find_quorum "$CORE_MAX"
    for host in $voter_hosts; do
        get "$host" "$API_CONFIG_OVERRIDES" | json_rows
        echo end
    done | awk -v quorum="$quorum_size" -v needs_applied="${record:+yes}" \
        -f "$SUPERVISOR/generated/protocol.awk" -f "$SUPERVISOR/standalone/agree-on-record.awk" | grep .
}
list_applications() { # sets `applications` to their directories
    set -- "$WORKER"/*:*
    if [ -d "$1" ]; then applications=$*; else applications=''; fi
}
replace_file() { # file, content; a full disk keeps the old content
    echo "$2" >"$1.part" && mv "$1.part" "$1"
}
# Returns 0 if a record descends from the worker's record, so that an application that it lacks was really deleted. The
# epoch changes when all core nodes restart, and they may then have lost their disks. But no new generation is lower
# than its epoch, so a lower generation has come from their disks.
continues_record() { # record
    is_newer "$1" "$record" || return
    core_epoch=$(print_core_key "$KEY_EPOCH")
    if [ "$core_epoch" = "$(cat "$WORKER/epoch" 2>/dev/null)" ]; then return; fi
    is_newer "$core_epoch" "$1" && is_newer "$epoch_confirmed_at" "$1"
}
confirm_epoch() {
    epoch_confirmed_at=$round_at
    if has_core_key "$KEY_EPOCH" "$epoch"; then return; fi
    epoch=$(print_core_key "$KEY_EPOCH") && replace_file "$WORKER/epoch" "$epoch"
}
list_record_jars() { # record
    record_rows "$1" | awk -f "$SUPERVISOR/keeper/artifacts.awk" -f "$SUPERVISOR/standalone/worker-rows.awk"
}
accept_record() { # record
    recorded_rows=$(list_record_jars "$1") || return
    recorded_names=$(echo "$recorded_rows" | cut -d ' ' -f 1 | sort -u)
    for name in $recorded_names; do
        mkdir -p "$WORKER/$name" && rm -f "$WORKER/$name/kept" || return
        replace_file "$WORKER/$name/wanted" "$(echo "$recorded_rows" | sed -n "s/^$name //p")" || return
    done
    list_applications
    for directory in $applications; do
        if has_line "$recorded_names" "${directory##*/}" || [ -e "$directory/kept" ]; then continue; fi
        if continues_record "$1"; then
            rm -f "$directory/wanted"
        else
            log "the core nodes have lost ${directory##*/}. This worker keeps running it"
            touch "$directory/kept" || return
        fi
    done
    replace_file "$WORKER/record" "$1" && record=$1
}
# Accepts the core nodes' record if it has changed. Returns 1 if the record cannot be read.
update_record() {
    query_next_core_node || return
    if ! has_core_key "$KEY_DESIRED" "$record"; then
        agreed_record=$(print_agreed_record) || return
        # Wait until the queried node has the agreed record, because the epoch must come from a node that has it.
        [ "$agreed_record" = 0 ] || has_core_key "$KEY_DESIRED" "$agreed_record" || return 0
        [ "$agreed_record" = "$record" ] || accept_record "$agreed_record" || return
    fi
    confirm_epoch
}

# Prints `runs` or `fails` for an application on the core nodes, or nothing if that is unknown. `fails` requires that
# the leader reports it as stalled, because an application is also briefly down during an update and after a restart.
query_application() { # name
    for host in $voter_hosts; do
        request "$REQUEST_TIMEOUT" "http://$host:$HEALTH_PORT/metrics.txt" 2>/dev/null
    done | grep -F "aether_infra_application_running{application=\"$1\"}" | sort | case $(tail -n 1) in
    *1) echo runs ;;
    *0) print_core_key "$KEY_STALLED" | tr ';' '\n' | grep -q "^ *$1:" && echo fails ;;
    esac
}
