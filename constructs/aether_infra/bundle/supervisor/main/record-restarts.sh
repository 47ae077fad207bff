# Record one reason for the end of every process of the node. `aether-infra status` shows the latest ones.
#
# /tmp/running   exists from the start of a process until its end has been recorded
# /tmp/restarts  has a line `NUMBER TIME REASON` for each of the last three restarts
#
# Reads: history
# Sets: history

count_restarts() {
    restart_count=$(tail -n 1 /tmp/restarts 2>/dev/null | grep -o '^[1-9][0-9]*')
    echo "${restart_count:-0}"
}
record_restart() { # reason
    [ -e /tmp/running ] || return
    history=$(tail -n 2 /tmp/restarts 2>/dev/null; echo "$(($(count_restarts) + 1)) $(now) $1")
    echo "$history" >/tmp/restarts
    rm -f /tmp/running
    save_notes
}
log_restart() { # reason
    log "restarting the node: $1"
}
announce_restart() { # reason
    [ -e /tmp/running ] || return
    log_restart "$1"
    record_restart "$1"
}
record_stop() {
    record_restart 'the platform stopped the container'
}

count_oom_kills() { # with either version of cgroups
    grep -hs '^oom_kill ' /sys/fs/cgroup/memory.events /sys/fs/cgroup/memory/memory.oom_control
}
record_start() {
    oom_kills=$(count_oom_kills)
    touch /tmp/running
    save_notes
}
describe_exit() { # Java's exit status
    printf 'Java exited with status %s' "$1"
    if [ "$1" = 3 ]; then
        echo ': its heap was full' # see ExitOnOutOfMemoryError
    elif [ "$1" = 137 ] && [ "$(count_oom_kills)" != "$oom_kills" ]; then
        echo ': the kernel killed it, because the container was out of memory'
    elif [ "$1" -gt 128 ]; then
        echo ": it was killed by signal $(($1 - 128))"
    fi
}
