# Keep the supervisor's background processes, its parts, running. The main process replaces a part that exits or hangs.
#
# /tmp/parts/NAME.pid      the process id and the function of a part; an empty line while the part is not meant to run
# /tmp/parts/NAME.seconds  the part's watchdog: the main process counts it down, and `feed_watchdog` resets it
#
# Reads: PART_CHECK_INTERVAL PART_START_TIMEOUT PART_TIMEOUT stopped_part
# Sets: own_part

unchecked_seconds=0 failed_checks=0 has_health_port=no
read -r main_pid _ </proc/self/stat

start_part() { # name, function
    overwrite_file "/tmp/parts/$1.seconds" "$PART_START_TIMEOUT"
    {
        own_part=$1
        "$2"
    } &
    overwrite_file "/tmp/parts/$1.pid" "$! $2" || exit
}
# shellcheck disable=SC2046 # one argument for each child
kill_tree() { # processes
    while [ $# -gt 0 ]; do
        set -- "$@" $(cat "/proc/$1/task/$1/children")
        kill -KILL "$1"
        shift
    done 2>/dev/null
}
read_part() { # name; returns 1 unless the part is meant to run
    [ -s "/tmp/parts/$1.pid" ] && read -r part_pid part_function <"/tmp/parts/$1.pid" && [ -n "$part_pid" ]
}
stop_parts() { # names
    for stopped_part; do
        read_part "$stopped_part" || continue
        overwrite_file "/tmp/parts/$stopped_part.pid" ''
        kill_tree "$part_pid"
    done
}
# Returns 0 if a part that cannot feed its watchdog, because it is not a shell loop, is still alive.
responds_itself() { # name
    case $1 in
    health-server) has_supervisor 127.0.0.1 && has_health_port=yes ;;
    relay) kill -CONT "$part_pid" ;; # the relay only waits for its pipes, so a new relay would not help
    *) return 1 ;;
    esac
}
count_down() { # name; returns 1 if the part's watchdog has expired
    read -r seconds_left <"/tmp/parts/$1.seconds"
    if [ "$seconds_left" -le $((PART_TIMEOUT / 2)) ] && responds_itself "$1"; then seconds_left=$((PART_TIMEOUT + unchecked_seconds)); fi
    [ "$seconds_left" -gt 0 ] && overwrite_file "/tmp/parts/$1.seconds" $((seconds_left - unchecked_seconds))
}
check_part() { # name; returns 1 if the part had to be replaced
    read_part "$1" || return 0
    if ! kill -0 "$part_pid" 2>/dev/null; then
        log "restarting the supervisor's $1: it has exited"
    elif count_down "$1"; then
        return 0
    else
        log "restarting the supervisor's $1: it hangs"
        kill_tree "$part_pid"
    fi
    start_part "$1" "$part_function"
    return 1
}
check_parts() {
    failed_part=''
    for checked_part in health-server reporter relay watcher keeper; do
        check_part "$checked_part" || failed_part=$checked_part
    done
    set_flag /tmp/health/supervisor [ -n "$failed_part" ]
    if [ -n "$failed_part" ]; then failed_checks=$((failed_checks + 1)); else failed_checks=0; fi
    # A new container would not help an image that lacks the JDK's web server.
    if [ "$failed_checks" -ge 10 ] && [ "$has_health_port" = yes ]; then
        announce_restart "the supervisor's $failed_part keeps failing"
        exit 1
    fi
}
# Waits, and meanwhile checks the parts and updates the drain. The main process uses this function instead of `pause`.
supervise_for() { # seconds
    if [ "$unchecked_seconds" -ge "$PART_CHECK_INTERVAL" ]; then
        check_parts
        unchecked_seconds=0
    fi
    update_drain
    pause "$1"
    unchecked_seconds=$((unchecked_seconds + $1))
}
# Every wait of the main process has a timeout, so it can hang only if a signal has suspended it.
resume_main_process() {
    kill -CONT "$main_pid" || exit
}
