# Follow the start of a core node, so that neither a write nor a restart disturbs it.
#
# A node that receives a write before it has copied the cluster's state never does so (`RabiaEngine.advancePhase`). And
# concurrent writes can leave an instance that is starting in a wrong state.
#
# Reads: DEAD_TIMEOUT QUIET_TIMEOUT START_SECONDS can_write has_joined inactive is_ready leader links loaded_count
#   observed_at state_seconds uptime
# Sets: state_seconds state_since

count_milestones() { # sets `milestones`
    milestones=$((${links:-0} + ${loaded_count:-0}))
    if [ "$is_ready" = yes ]; then milestones=$((milestones + 1)); fi
    if [ "$leader" != none ]; then milestones=$((milestones + 1)); fi
    # An application runs elsewhere, so the time of this node's instance begins.
    if [ -n "$inactive" ]; then milestones=$((milestones + 1)); fi
}
# Each milestone starts the time of the node's state again. Losing one and reaching it again does not.
note_progress() {
    [ "$has_joined" = no ] || return
    count_milestones
    [ "$milestones" -gt "${most_milestones:-0}" ] || return
    most_milestones=$milestones state_since=$observed_at state_seconds=0
}
# Call it when a request to a new process has failed. Every process is silent at first.
note_silence() {
    if [ "${uptime:-0}" -ge "$DEAD_TIMEOUT" ] && is_working; then worked_at=$(now); fi
}
# A new process misses requests although it works. A restart would only repeat that work.
is_starved() {
    [ "$has_joined" = no ] && [ -n "$worked_at" ] && [ $((observed_at - worked_at)) -lt "$DEAD_TIMEOUT" ]
}
is_syncing() {
    [ "$has_joined" = no ] && [ "$is_ready" = no ]
}
# A node that never joins must not hide that writes fail, so its request ends.
needs_quiet() {
    [ "$has_joined" = no ] && [ "$uptime" -lt "$START_SECONDS" ] || return
    is_syncing || { [ "$can_write" = yes ] && [ "$state_seconds" -lt "$QUIET_TIMEOUT" ]; }
}
is_starting() { # host
    has_flag "$1" starting && ! has_vote "$1"
}
# A new cluster does not even restore its applications until its last node is in.
must_keep_quiet() {
    [ "$has_joined" = no ] && [ "$state_seconds" -lt "$QUIET_TIMEOUT" ] && [ "$(count is_starting)" -gt 0 ]
}
