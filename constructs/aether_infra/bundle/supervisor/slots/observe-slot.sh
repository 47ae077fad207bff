# Observe the process of a slot.
#
# Reads: API_PROBE API_STATUS HTTP_ERROR MANAGEMENT_PORT READINESS_PATH REQUEST_TIMEOUT UNKNOWN_API_TIMEOUT
#   WGET_KEY_FILE api leader started_at
# Sets: api health

# A later version of Aether may keep API_PROBE but move API_STATUS. Its nodes would look leaderless, and be restarted.
recognize_api() {
    get 127.0.0.1 "$API_PROBE" >/dev/null || return
    ! WGETRC=$WGET_KEY_FILE request "$REQUEST_TIMEOUT" -S "http://127.0.0.1:$MANAGEMENT_PORT$API_STATUS" 2>&1 |
        grep -q 'HTTP/[0-9.]* 404'
}
observe_process() { # sets `health`: down, unknown-api (live, but not ready), unready, leaderless or healthy
    if ! is_live 127.0.0.1; then
        # A busy node can miss a request, so it keeps its last `health`.
        if [ ! -e /tmp/joined-once ] || ! is_working; then health=down; fi
        return
    fi
    if [ "$api" != supported ]; then
        if recognize_api; then api=supported; else api=unknown; fi
    fi
    if [ "$api" = unknown ]; then
        health=unknown-api
        if ! get 127.0.0.1 "$READINESS_PATH" >/dev/null; then return; fi
        # A busy node may miss the first probes.
        if [ "$(seconds_since "$started_at")" -lt "$UNKNOWN_API_TIMEOUT" ]; then return; fi
        log_once "the node has an unknown management API: using its health checks only, and never restarting it"
        health=healthy
        return
    fi
    get 127.0.0.1 "$READINESS_PATH" >/dev/null
    case $? in
    0) ;;
    "$HTTP_ERROR") health=unready && return ;;
    *) return ;;
    esac
    if read_status 127.0.0.1 && [ "$leader" != none ]; then health=healthy; else health=leaderless; fi
}
