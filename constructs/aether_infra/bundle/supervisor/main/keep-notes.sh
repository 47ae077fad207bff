# Keep a few small files for the node's next container. The supervisor works on copies in /tmp, because /data can hang.
#
# Reads: DISK_TIMEOUT
# Sets: nothing

copy_notes() { # source directory, target directory
    for note in departure rollout restarts running; do
        if [ -e "$1$note" ]; then cp "$1$note" "$2"; else rm -f "$2$note"; fi
    done
}
# Runs a command for at most DISK_TIMEOUT. `timeout` would wait for the command, which cannot exit while a disk hangs.
within_disk_timeout() { # command
    sleep "$DISK_TIMEOUT" &
    disk_timer=$!
    {
        "$@"
        kill -KILL "$disk_timer"
    } &
    wait "$disk_timer" && kill -KILL $!
}
load_notes() {
    within_disk_timeout copy_notes /data/ /tmp/ 2>/dev/null
}
save_notes() {
    within_disk_timeout copy_notes /tmp/ /data/ 2>/dev/null
}
forget_note() { # its file
    if [ -e "$1" ]; then
        rm -f "$1"
        rm -f "/data/${1##*/}" 2>/dev/null &
    fi
}
