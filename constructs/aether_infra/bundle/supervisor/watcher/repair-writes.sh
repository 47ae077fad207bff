# Decide whether this core node may restart, because the cluster does not accept writes.
#
# Without the repair `rounds`, Aether 1.0.0-alpha never repeats a vote (`RabiaEngine.checkPhaseStall`). So a consensus
# round that began while too few core nodes ran hangs, unless the nodes notice that they have lost the quorum. Each
# restarted node lets the node that restarted before it vote, until the round ends. The core nodes therefore restart one
# at a time, whatever has caused the hang.
#
# The cluster's state exists only in the memory of the core nodes, and no instance can start without writes. So a node
# restarts only if the other nodes have the same state, and serve all of its slices.
#
# Reads: API_CONFIG_OVERRIDES API_LOADED_SLICES DISCONNECTED_TIMEOUT FAILING_WRITES_TIMEOUT KEY_LOCK KEY_PREFIX
#   KEY_PROBE KEY_WORKER LOST_QUORUM_TIMEOUT READINESS_PATH STILL_FAILING_WRITES_TIMEOUT core has_joined has_quorum
#   idle_seconds is_ready is_suspended others state
# Sets: nothing

# Omits locks, test writes and worker reports, because the last such write before a hang may have missed some nodes.
cluster_keys() { # host
    get "$1" "$API_CONFIG_OVERRIDES" | json_rows | grep "^$KEY_PREFIX" |
        grep -v -e "^$KEY_LOCK\." -e "^$KEY_PROBE\." -e "^$KEY_WORKER\." | sort
}
has_same_state() { # host
    get "$1" "$READINESS_PATH" >/dev/null && [ "$(cluster_keys "$1")" = "$own_keys" ]
}
others_have_state() {
    own_keys=$(cluster_keys 127.0.0.1)
    [ -n "$own_keys" ] && [ "$(count has_same_state)" = $((core - 1)) ]
}
# The cluster's list of instances is stale while writes hang, so each node is asked which slices it has loaded.
loaded_slices() { # host
    response=$(get "$1" "$API_LOADED_SLICES") && printf %s "$response" | json_get 'slices *'
}
others_serve_slices() {
    own_slices=$(loaded_slices 127.0.0.1) || return
    served_slices=$(for host in $others; do if is_serving "$host"; then loaded_slices "$host"; fi; done)
    for own_slice in $own_slices; do
        has_line "$served_slices" "$own_slice" || return
    done
}
# A node restarts at most twice for failing writes. It waits longer the second time, so that the other nodes go first.
has_waited_for_writes() {
    case $(grep -cs . /tmp/write-repairs) in
    '' | 0) write_patience=$FAILING_WRITES_TIMEOUT ;;
    1) write_patience=$STILL_FAILING_WRITES_TIMEOUT ;;
    *) return 1 ;;
    esac
    failing_since=$(grep -s . /tmp/writes-failing) && [ "$(seconds_since "$failing_since")" -ge "$write_patience" ]
}
may_repair_writes() { # `yes` if this process has joined the cluster, and so may receive requests
    has_waited_for_writes && others_have_state && { [ "$1" = no ] || others_serve_slices; }
}
# Returns 0 if the node must restart because it has lost the quorum. Its process would block the nodes that return:
# either they swap states with it, empty for old, and the election hangs, or a dead connection hides the loss from it,
# and writes hang. New processes restore the applications from the record.
# A forwarding worker of 0.14.0 hides the loss from Aether, so the state survives, and the node keeps running. That
# worker restarts when the core nodes return, which ends the hanging round.
has_lost_quorum() {
    [ "$state" != isolated ] || return
    [ "$has_quorum" = no ] || [ "$is_suspended" = yes ] || return
    [ "$has_joined" = yes ] && ! has_forwarding_workers || return
    if [ "$is_ready" = no ]; then
        [ "$idle_seconds" -ge "$DISCONNECTED_TIMEOUT" ]
    else
        [ "$idle_seconds" -ge "$LOST_QUORUM_TIMEOUT" ] && { [ "$has_quorum" = no ] || ! write_probe "$(now)"; }
    fi
}
# ECS replaces a task that lacks /tmp/joined for 100 s, even while the next node restarts. Joining needs writes, so the
# file stays while the nodes restart to repair them.
close_rollout_gate() {
    [ -s /tmp/write-repairs ] || rm -f /tmp/joined
}
