# Distinguish a broken update from a cluster that is starting.
#
# A node that reaches no peer normally lets a rollout continue: the peers may not exist yet, or may need the update to
# start. But if they ran when this node was stopped, the update has cut this node off, and would cut them off too.
#
# Reads: CUT_OFF_TIMEOUT HEALTH_PORT MANAGEMENT_PORT others
# Sets: nothing

# `keep-notes.sh` copies this file to the node's next container.
DEPARTURE_FILE=/tmp/departure

record_departure() {
    if [ "$(count is_live)" -gt 0 ]; then
        { printf '%s\n' "$(now)" "$MANAGEMENT_PORT $HEALTH_PORT $others" >"$DEPARTURE_FILE"; } 2>/dev/null
    fi
}
# Returns 0 if a rollout must wait. If the update has changed addresses or ports, unreachable peers are expected.
misses_peers() { # number of other core nodes that respond
    [ -s "$DEPARTURE_FILE" ] || return
    if [ "$1" = 0 ] && [ "$(sed 1d "$DEPARTURE_FILE")" = "$MANAGEMENT_PORT $HEALTH_PORT $others" ] &&
        [ $(($(now) - $(head -n 1 "$DEPARTURE_FILE"))) -lt "$CUT_OFF_TIMEOUT" ]; then
        log_once "no core node has responded since this one was stopped. The rollout waits: check DNS and firewalls"
    else
        forget_note "$DEPARTURE_FILE"
        return 1
    fi
}
