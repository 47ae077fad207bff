# How slots agree on the ids of a cluster. A slot is a node whose every process needs a new id.
#
# The health port publishes one line as /slot: STATE ID FINGERPRINT ORIGIN ROSTER.
#   STATE        waiting (no process), starting, running, terminating (the platform stops the slot) or stopping
#   FINGERPRINT  a hash of the image and the settings, so that a rollout forms the cluster only after its last slot
#   ORIGIN       new; survivor if this supervisor has run a node of an earlier cluster; or retry-0 if it has left that
#                cluster because a rollout continued after the formation
#   ROSTER       the ids of all core nodes, once this slot has committed to them
# An id joins one roster only, and a roster needs all slots. So two clusters can never run at the same time.
#
# Reads: CORE_MAX HEALTH_PORT NODE_ID REQUEST_TIMEOUT SLOT_VARIABLES fingerprint gone ids origin responding roster
#   running same same_running same_stopping slot slot_peers survivors terminating total waiting
# Sets: gone ids is_retry_requested offered responding running same same_running same_stopping slot_state survivors
#   terminating total waiting

publish_slot() { # state
    slot_state=$1
    echo "$1 $NODE_ID $fingerprint $origin $roster" >/tmp/slot && mv /tmp/slot /tmp/health/slot
}
draw_id() {
    echo "$1-r$(od -An -N4 -tx1 /dev/urandom | tr -d ' \n')"
}
slot_fingerprint() {
    # The heap follows from the memory of the VM, which differs slightly between VMs of one type.
    {
        for name in $SLOT_VARIABLES; do (exec_with_environment printenv "$name"); done | sed 's/-Xmx[0-9]*m//'
        cat /tmp/aether.toml
        cksum /app/aether-node.jar
    } 2>/dev/null | sha256sum | cut -c 1-12
}

read_slots() { # one line for each slot, empty if it does not respond
    for peer in $slot_peers; do
        if [ "${peer%%:*}" = "$slot" ]; then
            cat /tmp/health/slot
        else
            peer=${peer#*:}
            request "$REQUEST_TIMEOUT" "http://${peer%:*}:$HEALTH_PORT/slot" 2>/dev/null | head -n 1 | grep . || echo
        fi
    done
}
count_state() { # state of a slot, its roster
    case $1 in
    waiting) waiting=$((waiting + 1)) ;;
    starting) offered=$2 ;;
    running) running=$((running + 1)) offered=$2 ;;
    terminating) terminating=$((terminating + 1)) ;;
    esac
}
count_same() { # state of a slot that has the fingerprint of this one
    case $1 in
    waiting) same=$((same + 1)) ;;
    running) same_running=$((same_running + 1)) ;;
    stopping) same_stopping=$((same_stopping + 1)) ;;
    esac
}
# Returns 0 if a slot still belongs to this slot's roster. A silent slot may only be unreachable, so it is never `gone`.
is_in_roster() { # state of a slot, its id, its roster
    case ,$roster, in *,"$2",*) [ "$1" != stopping ] && [ "${3:-$roster}" = "$roster" ] ;; *) return 1 ;; esac
}
count_slot() { # state, id, fingerprint, origin, roster
    responding=$((responding + 1))
    count_state "$1" "$5"
    if [ "$3" = "$fingerprint" ]; then count_same "$1"; fi
    if [ "$4" != new ]; then survivors=$((survivors + 1)); fi
    if is_in_roster "$1" "$2" "$5"; then return; fi
    gone=$((gone + 1))
    if [ "$4" = retry-0 ]; then is_retry_requested=yes; fi
}
# Sets the variables from which `decide-slot.sh` decides.
count_slots() { # the output of read_slots
    ids='' total=0 responding=0 waiting=0 same=0 running=0 gone=0 survivors=0 terminating=0 same_running=0 offered=''
    same_stopping=0 is_retry_requested=no
    while read -r its_state its_id its_fingerprint its_origin its_roster; do
        total=$((total + 1)) ids=$ids${ids:+,}${its_id:--}
        if [ -n "$its_id" ]; then count_slot "$its_state" "$its_id" "$its_fingerprint" "$its_origin" "$its_roster"; fi
    done <<END
$1
END
    # Command substitution drops the empty lines at the end.
    while [ "$total" -lt "$CORE_MAX" ]; do total=$((total + 1)) ids=$ids,-; done
}
