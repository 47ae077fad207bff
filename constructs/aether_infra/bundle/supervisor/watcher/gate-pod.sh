# Decide whether a core node's pod is ready. A ready pod gets traffic, and lets Kubernetes stop the next pod. From
# version 1.37, Kubernetes replaces every outdated pod that is not ready.
#
# Reads: DRAIN_CHECKS HEALTH_PORT INTERVAL_SECONDS MANAGEMENT_PORT PASSING_UPDATE_TIMEOUT REQUEST_TIMEOUT SLOT_REVISION
#   core earlier has_joined is_cut_off listed next_size others own_host state
# Sets: listed

ROLLOUT_FILE=/tmp/rollout    # `keep-notes.sh` copies this file to the next pod
PEERS_FILE=/run/aether/peers # the current peer list

# Kubernetes updates no pod before the added pods are ready, so a container restarts itself to get the longer peer list.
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
# An update stops a voter while another node is down only if the user has accepted that. So the new pod needs only as
# many voting peers as the old pod had.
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
# The DNS name of an unscheduled pod does not exist. Resolving this pod's own name proves that the name server works.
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
# Returns 0 if the core node on that host may stop, by the rule of `quorum.py`. This node counts as up.
may_stop() { # host
    if is_down "$1" || is_quorum "$(count is_down)" "$core"; then return; fi
    for host in $others; do
        [ "$host" = "$1" ] || is_member "$host" || return
    done
}
# Sets `next_pod` to the pod that Kubernetes would replace next. Returns 1 if all earlier pods have this revision.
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
# Kubernetes may replace an unready pod, so a voter that lacks an application stays ready unless all its peers serve.
must_stay_ready() {
    [ "$has_joined" = yes ] && [ -e /tmp/health/member ] && [ "$(count is_serving)" -lt $((core - 1)) ]
}

is_cluster_down() {
    case $state in alone | leaderless) ;; *) [ -e /tmp/unmanaged ] || return ;; esac
    [ "$is_cut_off" = no ] || has_revision_worked || return
    [ "$(count is_member)" = 0 ] && is_quorum $(($(count is_down) + 1)) "$core"
}
# A cluster that is down needs its first pod, which Kubernetes replaces only while all later pods are ready. So whenever
# a node starts, the later pods report ready for a few probes. That loses no requests, because no pod can serve anyway.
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
# Only the StatefulSet of the core nodes sets SLOT_REVISION.
is_core_pod() {
    [ -n "$SLOT_REVISION" ]
}
should_be_ready() {
    if is_core_pod; then is_pod_ready; else [ -e /tmp/health/serving ]; fi
}
# Returns 0 before a planned restart, when the pod may drain slowly. A pod that fails its requests must leave at once.
leaves_on_purpose() {
    [ "$state" = connected ] || return
    [ -e /tmp/health/stuck ] || [ -n "$next_size" ]
}
