# Tell a broken update from a cluster that is starting.
#
# A node that reaches no other one normally lets a rollout continue: the others may not exist yet, or need the update to
# start. But if they were running when this node was stopped, the update has cut it off, and would do the same to them.
#
# Reads: DEPARTURE_FILE DEPARTURE_TIMEOUT HEALTH_PORT MANAGEMENT_PORT SLOT_REVISION core earlier is_core others
# Sets: DEPARTURE_FILE

DEPARTURE_FILE=/data/departure
ROLLOUT_FILE=/data/rollout

record_departure() {
    if [ "$is_core" = yes ] && [ "$(count is_live)" -gt 0 ]; then
        { printf '%s\n' "$(now)" "$MANAGEMENT_PORT $HEALTH_PORT $others" >"$DEPARTURE_FILE"; } 2>/dev/null
    fi
}
# Succeeds if a rollout must wait. An update that changes the addresses or ports cannot reach the old nodes.
misses_peers() { # number of other core nodes that respond
    [ -s "$DEPARTURE_FILE" ] || return
    if [ "$1" = 0 ] && [ "$(sed 1d "$DEPARTURE_FILE")" = "$MANAGEMENT_PORT $HEALTH_PORT $others" ] &&
        [ $(($(now) - $(head -n 1 "$DEPARTURE_FILE"))) -lt "$DEPARTURE_TIMEOUT" ]; then
        log_once "no core node responds, although they did before this one was stopped. The rollout waits: check DNS and firewalls"
    else
        rm -f "$DEPARTURE_FILE"
        return 1
    fi
}

# The rest decides whether a core node's pod is ready. Kubernetes stops the next pod as soon as this one is, and from
# 1.37 it replaces every outdated pod that is not. Only these pods have SLOT_REVISION.

# A voter is stopped while another node is down only if the user has accepted that. Its next pod needs no more peers.
record_rollout() {
    if [ -n "${SLOT_REVISION:-}" ] && [ -e /tmp/health/member ]; then
        { echo "$SLOT_REVISION $(count is_member)" >"$ROLLOUT_FILE"; } 2>/dev/null
    fi
}
is_loss_accepted() {
    [ -s "$ROLLOUT_FILE" ] && read -r stopped_revision stopped_peers <"$ROLLOUT_FILE" &&
        [ "$stopped_revision" != "$SLOT_REVISION" ] && [ "$(count is_member)" -ge "$stopped_peers" ]
}
is_silent() { # host; `timeout` exits with 124, and that of BusyBox with 143
    is_live "$1"
    [ $? -ge 124 ]
}
is_stopped() { # host
    ! is_live "$1" && ! is_silent "$1"
}
# The rule of `quorum.py`. This node counts as up, and one that is neither a member nor stopped is unknown.
may_stop() { # host
    if is_stopped "$1" || [ "$(count is_stopped)" -gt $((core / 2)) ]; then return; fi
    for host in $others; do
        [ "$host" = "$1" ] || is_member "$host" || return
    done
}
may_become_ready() {
    if [ -z "${SLOT_REVISION:-}" ] || [ -e /tmp/health/ready ]; then return; fi
    touch "/tmp/health/$SLOT_REVISION"
    [ "$(count is_silent)" -le $((core / 2)) ] || return # a quorum may be running without this node
    next_pod=''
    for host in $earlier; do
        has_flag "$host" "$SLOT_REVISION" || next_pod=$host
    done
    if [ -n "$next_pod" ] && ! may_stop "$next_pod" && ! is_loss_accepted; then
        log_once "the update waits until the other core nodes are up. Keep this pod"
        return 1
    fi
    rm -f "$ROLLOUT_FILE"
}
# A voter that lacks an application leaves the load balancer only if Kubernetes may replace it.
must_stay_ready() {
    [ -n "${SLOT_REVISION:-}" ] && [ -e /tmp/health/member ] && [ "$(count is_serving)" -lt $((core - 1)) ]
}
