# The log, the clock, and the files through which the supervisor's processes communicate.
#
# Reads: PART_TIMEOUT line own_part quorum_size
# Sets: line quorum_size

log() {
    echo "aether-infra: $*" >&2
}
log_once() { # message
    if [ "$1" != "$last_message" ]; then log "$1"; fi
    last_message=$1
}
now() {
    date +%s
}
seconds_since() { # time
    echo $(($(now) - $1))
}
# Overwrites the first line of a file in place, so readers never see an empty file, and a full /tmp does no harm.
overwrite_file() { # file, line
    echo "$2" 1<>"$1"
}
# Extends this part's watchdog before a wait, so that the part does not count as hung: see `supervise-parts.sh`.
feed_watchdog() { # seconds
    if [ -n "$own_part" ]; then overwrite_file "/tmp/parts/$own_part.seconds" $(($1 + PART_TIMEOUT)); fi
}
# Sleeps in the background, so that a signal's trap runs at once. A plain `sleep` would delay the trap.
pause() { # seconds
    feed_watchdog "${1%.*}"
    sleep "$1" &
    wait $!
}
has_line() { # lines, line
    while IFS= read -r line; do
        if [ "$line" = "$2" ]; then return 0; fi
    done <<END
$1
END
    return 1
}
find_quorum() { # size of the cluster; sets `quorum_size`
    quorum_size=$(($1 / 2 + 1))
}
is_quorum() { # number of core nodes, size of the cluster
    find_quorum "$2"
    [ "$1" -ge "$quorum_size" ]
}
fails() { # command
    ! "$@"
}
set_flag() { # file, command that succeeds if the file should exist
    flag=$1
    shift
    if "$@"; then true >"$flag"; elif [ -e "$flag" ]; then rm -f "$flag"; fi
}
serve_if() { # command that says whether Aether can serve
    set_flag /tmp/health/serving "$@"
}
leave_load_balancer() {
    rm -f /tmp/health/serving /tmp/health/ready /tmp/health/member /tmp/health/starting /tmp/health/quiet
    rm -f /tmp/connected /tmp/all-connected
}
