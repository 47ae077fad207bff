# Replace the version of one application on a standalone worker. While the worker gets traffic, some version serves.
#
# Each of these files in /tmp/worker/GROUP:NAME/ has a version:
#
#     running         the version that serves. It stays until it has stopped. A first version is here before it starts
#     beside          the new version while it starts beside `running`, and then the old version until it has stopped.
#                     So it is always safe to stop this version, wherever a switch was interrupted
#     served          the last version that has started. The worker returns to it if a new version fails
#     failed          a version that has failed in this process. Aether remembers a failed resource until a restart
#     suspected       the version that a new process has tried first, if no version has started since
#     excused         a version that has failed on this worker, and on the core nodes too
#
# The file `cause` says why the version in `failed` has failed: see `failure-cause.awk`. It is empty if the attempt
# failed before the start, which says nothing about the version.
#
# Reads: KEY_DESIRED KEY_OVERLAP REPAIRS WORKER record
# Sets: needed_turn

runs_version() { # file
    [ -s "$1" ] && are_active "$(list_slices "$(cat "$1")")"
}
has_lost_application() { # directory
    [ -e "$1/served" ] && [ -e "$1/wanted" ] && ! runs_version "$1/running"
}
is_wanted() { # file with a version
    [ -e "$1" ] && [ "$(cat "$1")" = "$(cat "${1%/*}/wanted")" ]
}
stop_file() { # file with a version
    [ -e "$1" ] || return 0
    remaining_version=''
    if [ "${1##*/}" = beside ]; then remaining_version=$(cat "${1%/*}/running" 2>/dev/null); fi
    stop_version "$(cat "$1")" "$remaining_version" && rm -f "$1"
}
start_file() { # file, version
    upload_version "$2" && stop_file "$1" && replace_file "$1" "$2" || return
    start_began_at=$(now)
    if start_version "$2"; then return; fi
    if has_unordered_slices "$2" && stop_file "$1" && replace_file "$1" "$2" && start_in_order "$2"; then return; fi
    failure_cause=$(explain_failed_start "$start_began_at")
    failure_cause="does not start${failure_cause:+: $failure_cause}"
    log "${2%% *} does not start: see the lines above"
    stop_file "$1"
    return 1
}
note_failure() { # directory; always fails
    cp "$1/wanted" "$1/failed"
    echo "$failure_cause" >"$1/cause"
    return 1
}

# Returns 0 if both versions can run side by side. The CLI has checked that, but this worker may have skipped a version.
can_overlap() { # directory
    read -r old_id _ <"$1/running" && read -r new_id _ <"$1/wanted" || return
    [ "$REPAIRS" = on ] && [ "$old_id" != "$new_id" ] || return
    old_jars=$(cut -d ' ' -f 2,4 "$1/running") new_jars=$(cut -d ' ' -f 2,4 "$1/wanted")
    if [ "$old_jars" = "$new_jars" ]; then return; fi
    has_core_key "$KEY_OVERLAP.${1##*/}" "$new_id" &&
        ! printf '%s\n' "$old_jars" "$new_jars" | sort -u | cut -d ' ' -f 1 | uniq -d | grep -q .
}
ask_to_stop_first() { # directory, reason
    if is_wanted "$1/failed"; then return; fi
    log_once "the worker must leave the load balancer and stop ${1##*/} to update it, because $2"
    needed_turn=switch
}
# Sets `start_function`. Returns 1 if the old version must keep running for now.
choose_start() { # directory
    start_function=start_alone
    runs_version "$1/running" || return 0
    if has_no_traffic; then
        fails is_wanted "$1/failed"
        return
    fi
    # Only a core node that has the record says whether its versions can overlap.
    has_core_key "$KEY_DESIRED" "$record" || return
    if ! can_overlap "$1"; then
        ask_to_stop_first "$1" 'the two versions cannot run side by side'
    elif [ -e /tmp/health/heap ]; then
        ask_to_stop_first "$1" 'the heap is nearly full'
    else
        start_function=start_beside
    fi
    [ "$start_function" = start_beside ]
}
start_beside() { # directory
    start_file "$1/beside" "$(cat "$1/wanted")" &&
        mv "$1/running" "$1/running.old" && mv "$1/beside" "$1/running" && mv "$1/running.old" "$1/beside"
}
# A version can crash Java, or break the old version too. So it is marked `suspected`, and the next process skips it.
start_alone() { # directory
    if [ ! -e "$WORKER/generation" ] && [ -e "$1/served" ] && ! is_wanted "$1/served"; then
        ! is_wanted "$1/suspected" && cp "$1/wanted" "$1/suspected" || return
    fi
    stop_file "$1/beside" && start_file "$1/running" "$(cat "$1/wanted")"
}
# Starts the last version that served, unless a version runs. Returns 1 if no version runs afterwards.
return_to_served() { # directory
    if runs_version "$1/running"; then return; fi
    [ -e "$1/served" ] && ! is_wanted "$1/served" && start_file "$1/running" "$(cat "$1/served")" && rm -f "$1/suspected"
}
# Returns 0 if the application also fails on the core nodes. If they do not say, their last answer counts.
excuse_failure() { # directory
    case $(query_application "${1##*/}") in
    fails) cp "$1/wanted" "$1/excused" && rm -f "$1/served" "$1/failed" ;;
    runs) rm -f "$1/excused" ;;
    esac
    if is_wanted "$1/excused"; then return; fi
    echo "${1##*/}" >"$WORKER/lacks"
    return 1
}
# Goes back to the old version if it can. Returns 0 only if the failure is excused, as an old version is still behind.
recover_application() { # directory
    read_own_slices && ! return_to_served "$1" && excuse_failure "$1"
}
# Downloads and starts the wanted version. Returns 1 if the worker is still behind.
replace_version() { # directory
    failure_cause=''
    if [ -e "$WORKER/generation" ] && has_lost_application "$1"; then touch "$WORKER/leaving"; fi
    if ! download_version "$(cat "$1/wanted")"; then
        log_once "cannot download the JARs of ${1##*/} from the core nodes"
        if [ -e "$1/served" ]; then recover_application "$1"; else [ "$(query_application "${1##*/}")" = fails ]; fi
    elif ! choose_start "$1"; then
        return 1
    elif "$start_function" "$1"; then
        finish_switch "$1"
    else
        note_failure "$1" || recover_application "$1"
    fi
}
finish_switch() { # directory
    is_wanted "$1/served" || replace_file "$1/served" "$(cat "$1/wanted")" || return
    for mark in failed suspected excused; do set_flag "$1/$mark" false; done
    stop_file "$1/beside"
}
