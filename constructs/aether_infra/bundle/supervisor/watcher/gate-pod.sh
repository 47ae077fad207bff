# Decide whether a core node's pod is ready. A ready pod gets traffic, and lets Kubernetes stop the next one. From 1.37,
# it replaces every outdated pod that is not ready.
#
# Reads: DRAIN_CHECKS HEALTH_PORT INTERVAL_SECONDS MANAGEMENT_PORT PASSING_UPDATE_TIMEOUT REQUEST_TIMEOUT SLOT_REVISION
#   core earlier has_joined is_cut_off listed next_size others own_host state
# Sets: listed

ROLLOUT_FILE=/tmp/rollout    # `keep-notes.sh` carries it to the next pod
PEERS_FILE=/run/aether/peers # the current list

# Kubernetes updates no pod before the new ones are ready. A container that restarts gets the new list.
has_old_peer_list() {
    [ -e "$PEERS_FILE" ] || return
    listed=$(grep -o '[^,]*' "$PEERS_FILE" | wc -l)
    [ "$listed" -gt "$core" ]
}

record_rollout() {
    if [ -e /tmp/health/member ]; then
        { echo "$SLOT_REVISION $(count is_member)" >"$ROLLOUT_FILE"; } 2>/dev/null
    fi
}
read_rollout() {
    [ -s "$ROLLOUT_FILE" ] && read -r stopped_revision stopped_peers <"$ROLLOUT_FILE"
}
# A voter is stopped while another node is down only if the user has accepted that. Its next pod needs no more peers.
is_loss_accepted() {
    read_rollout && [ "$stopped_revision" != "$SLOT_REVISION" ] && [ "$(count is_member)" -ge "$stopped_peers" ]
}
has_revision_worked() {
    read_rollout && [ "$stopped_revision" = "$SLOT_REVISION" ]
}

fails_with() { # text in the error of wget, URL
    feed_watchdog "$REQUEST_TIMEOUT"
    LC_ALL=C timeout "$REQUEST_TIMEOUT" wget -O /dev/null "http://$2" 2>&1 | grep -q "$1"
}
# The name of a pod that is not scheduled does not exist. Its own name shows that the name server works.
has_no_address() { # host
    resolve_host "$1" >/dev/null
    [ $? = 2 ] && [ ! -e /tmp/health/dns ] && resolve_host "$own_host" >/dev/null
}
# See the table of evidence in docs/supervisor.md.
is_down() { # host
    if fails_with ' 404' "$1:$HEALTH_PORT/member"; then
        fails_with ' 404' "$1:$HEALTH_PORT/serving"
    else
        fails_with refused "$1:$MANAGEMENT_PORT/" || has_no_address "$1"
    fi
}
# The rule of `quorum.py`. This node counts as up.
may_stop() { # host
    if is_down "$1" || is_quorum "$(count is_down)" "$core"; then return; fi
    for host in $others; do
        [ "$host" = "$1" ] || is_member "$host" || return
    done
}
# Sets `next_pod` to the one that Kubernetes would replace next, or fails if none can be outdated.
find_next_pod() {
    next_pod=''
    for host in $earlier; do
        has_flag "$host" "$SLOT_REVISION" || next_pod=$host
    done
    [ -n "$next_pod" ]
}
may_become_ready() {
    if [ -e /tmp/health/ready ]; then return; fi
    if find_next_pod && ! may_stop "$next_pod" && ! is_loss_accepted; then
        log_once "the update waits until the other core nodes are up. Keep this pod"
        return 1
    fi
    forget_note "$ROLLOUT_FILE"
}
# A voter that lacks an application leaves the load balancer only if Kubernetes may replace it.
must_stay_ready() {
    [ "$has_joined" = yes ] && [ -e /tmp/health/member ] && [ "$(count is_serving)" -lt $((core - 1)) ]
}

is_cluster_down() {
    case $state in alone | leaderless) ;; *) [ -e /tmp/unmanaged ] || return ;; esac
    [ "$is_cut_off" = no ] || has_revision_worked || return
    [ "$(count is_member)" = 0 ] && is_quorum $(($(count is_down) + 1)) "$core"
}
# A cluster that is down needs its first pod, which Kubernetes replaces only while all later ones are ready. So each time
# a node starts, they are ready for a few probes, although they cannot serve. No other pod can either.
lets_update_pass() {
    last_started_peers=$started_peers started_peers=$(count is_live)
    if [ "$started_peers" -gt "${last_started_peers:-0}" ]; then passing_since=''; fi
    passing_seconds=$((PASSING_UPDATE_TIMEOUT + DRAIN_CHECKS * INTERVAL_SECONDS))
    [ -z "$passing_since" ] || [ "$(seconds_since "$passing_since")" -lt "$passing_seconds" ] || return
    is_cluster_down && find_next_pod && is_down "$next_pod" || return
    passing_since=${passing_since:-$(now)}
}
is_pod_ready() {
    [ -e "/tmp/health/$SLOT_REVISION" ] || touch "/tmp/health/$SLOT_REVISION"
    if [ -e /tmp/health/serving ] || must_stay_ready; then
        passing_since=0 started_peers=$core
        may_become_ready
    else
        lets_update_pass
    fi
}
# Only our StatefulSet sets the revision.
is_core_pod() {
    [ -n "$SLOT_REVISION" ]
}
should_be_ready() {
    if is_core_pod; then is_pod_ready; else [ -e /tmp/health/serving ]; fi
}
# A pod that fails its requests must leave at once.
leaves_on_purpose() {
    [ "$state" = connected ] || return
    [ -e /tmp/health/stuck ] || [ -n "$next_size" ]
}
