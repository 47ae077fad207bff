# Say why a node cannot start, or is not ready. The CLI shows these lines of the log.
#
# /tmp/failure            the errors that Java printed while it started
# /tmp/health/reason.txt  why the node does not serve
#
# Reads: java
# Sets: java

# Copies Java's standard error to the log. The JVM outlives its main thread, because Aether has started other threads.
relay_errors() {
    while [ ! -e /tmp/health/serving ] && { IFS= read -r output || [ -n "$output" ]; }; do
        printf '%s\n' "$output"
        case $output in
        'Exception in thread "main"'*)
            rm -f /tmp/failure
            { sleep 2 && kill -KILL "$java" 2>/dev/null; } & # the causes follow
            ;;
        'Caused by: '* | Error* | Unrecognized* | Invalid* | Improperly*) ;;
        *) continue ;;
        esac
        printf '%s ' "$output" >>/tmp/failure
    done
    exec cat
}
launch_node() { # the command that starts the node; default: Java
    rm -f /tmp/failure /tmp/stderr
    mkfifo /tmp/stderr
    report_unready 'Aether is starting'
    exec_node "$@" 2>/tmp/stderr &
    java=$!
    relay_errors </tmp/stderr >&2 &
}
report_failure() { # the cause, if Java has printed none
    log "the node cannot start: $(cut -c 1-1000 /tmp/failure 2>/dev/null || echo "$1")"
}
report_unready() { # reason
    if [ "$1" != "$(cat /tmp/health/reason.txt 2>/dev/null)" ]; then log "not ready: $1"; fi
    echo "$1" >/tmp/health/reason.txt
}
report_readiness() { # command that prints why the node does not serve
    if [ -e /tmp/health/serving ]; then rm -f /tmp/health/reason.txt; else report_unready "$("$@")"; fi
}
