# Run one process after another in a slot. $@ is the command that starts the node; default: Java.
#
# Reads: CORE_MAX NODE_ID core_peers observations position reason
# Sets: fingerprint has_started is_retiring java origin slot slot_peers

require_core_node
slot=$NODE_ID java='' has_started=no origin=new is_retiring=no
slot_peers=$(echo "$core_peers" | head -n "$CORE_MAX")
if [ "$position" -gt "$CORE_MAX" ]; then is_retiring=yes; fi
trap terminate_slot TERM # as process 1, a shell without a trap ignores SIGTERM
rm -f /tmp/health/* /tmp/joined /tmp/joined-once /tmp/slot-restored # on Kubernetes, /tmp outlives the container
prepare_node cksum od seq sha256sum
write_settings
fingerprint=$(slot_fingerprint)
while :; do
    wait_for_roster
    start_process "$@"
    watch_process
    log "stopping $NODE_ID"
    announce_restart "$reason$observations"
    stop_process 0
done
