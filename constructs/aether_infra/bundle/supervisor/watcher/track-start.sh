# Follow the start of a core node, so that neither a write nor a restart disturbs it.
#
# A node that receives a write before it has copied the cluster's state skips the copy (`RabiaEngine.advancePhase`).
# Concurrent writes can also leave a starting instance in a wrong state.
#
# Reads: DEAD_TIMEOUT QUIET_TIMEOUT START_SECONDS can_write has_joined inactive is_ready leader links loaded_count
#   observed_at state_seconds uptime
# Sets: state_seconds state_since

count_milestones() { # sets `milestones`
    milestones=$((${links:-0} + ${loaded_count:-0}))
    if [ "$is_ready" = yes ]; then milestones=$((milestones + 1)); fi
    if [ "$leader" != none ]; then milestones=$((milestones + 1)); fi
    # An application has started on another node, so the timeout for this node's instance starts now.
    if [ -n "$inactive" ]; then milestones=$((milestones + 1)); fi
}
# Each new milestone resets `state_seconds`. A milestone that is lost and then reached again does not.
note_progress() {
    [ "$has_joined" = no ] || return
    count_milestones
    [ "$milestones" -gt "${most_milestones:-0}" ] || return
    most_milestones=$milestones state_since=$observed_at state_seconds=0
}
# Call this function when a request to a new process has failed. Every process is silent at first, which is ignored.
note_silence() {
    if [ "${uptime:-0}" -ge "$DEAD_TIMEOUT" ] && is_working; then worked_at=$(now); fi
}
# Returns 0 if a new process misses requests although it is working. A restart would only repeat that work.
is_starved() {
    [ "$has_joined" = no ] && [ -n "$worked_at" ] && [ $((observed_at - worked_at)) -lt "$DEAD_TIMEOUT" ]
}
is_syncing() {
    [ "$has_joined" = no ] && [ "$is_ready" = no ]
}
# Returns 0 while writes should wait for this node. The wait expires, or a node that never joins would hide a failure.
needs_quiet() {
    [ "$has_joined" = no ] && [ "$uptime" -lt "$START_SECONDS" ] || return
    is_syncing || { [ "$can_write" = yes ] && [ "$state_seconds" -lt "$QUIET_TIMEOUT" ]; }
}
is_starting() { # host
    has_flag "$1" starting && ! has_vote "$1"
}
# Returns 0 while a peer is starting too. A new cluster restores its applications only after its last node is connected.
must_keep_quiet() {
    [ "$has_joined" = no ] && [ "$state_seconds" -lt "$QUIET_TIMEOUT" ] && [ "$(count is_starting)" -gt 0 ]
}
