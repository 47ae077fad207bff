# Say why a node cannot start, or is not ready. The CLI shows these lines of the log.
#
# /tmp/failure            the errors that Java printed while it started
# /tmp/health/reason.txt  why the node does not serve
#
# Reads: STACK_TRACE_TIMEOUT java
# Sets: nothing

# Copies Java's standard error to the log. Kills Java if its main thread fails, as Aether's other threads keep it alive.
relay_errors() {
    exec </tmp/stderr >&2
    while [ ! -e /tmp/health/serving ] && { IFS= read -r output || [ -n "$output" ]; }; do
        printf '%s\n' "$output"
        case $output in
        'Exception in thread "main"'*)
            rm -f /tmp/failure
            { sleep "$STACK_TRACE_TIMEOUT" && kill -KILL "$java" 2>/dev/null; } &
            ;;
        'Caused by: '* | Error* | Unrecognized* | Invalid* | Improperly*) ;;
        *) continue ;;
        esac
        printf '%s ' "$output" >>/tmp/failure
    done
    exec cat
}
report_failure() { # the cause, if Java has printed none
    log "the node cannot start: $(cut -c 1-1000 /tmp/failure 2>/dev/null || echo "$1")"
}
report_unready() { # reason
    if [ ! -e /tmp/health/reason.txt ] || [ "$1" != "$unready_reason" ]; then log "not ready: $1"; fi
    unready_reason=$1
    echo "$1" 2>/dev/null >/tmp/health/reason.txt
}
report_readiness() { # command that prints why the node does not serve
    if [ ! -e /tmp/health/serving ]; then
        report_unready "$("$@")"
    elif [ -e /tmp/health/reason.txt ]; then
        log 'the node passes its health check'
        rm -f /tmp/health/reason.txt
    fi
}
