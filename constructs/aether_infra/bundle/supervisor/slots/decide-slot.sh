# Decide when a slot starts and stops its process, from the variables that `count_slots` sets. No function has side effects.
#
# Reads: SLOT_MIXED_SECONDS SLOT_UNHEALTHY_SECONDS api gone ids is_retiring is_retry_requested is_rolling offered
#   running same same_running slot_state total waiting
# Sets: nothing

decide_waiting() { # seconds since an id has changed; prints start, degraded or wait
    if [ "$is_retiring" = yes ]; then
        echo wait
    elif [ "$offered" = "$ids" ] || [ "$same" = "$total" ]; then
        echo start
    elif [ "$waiting" = "$total" ] && [ "$1" -ge "$SLOT_MIXED_SECONDS" ]; then
        echo start
    elif is_quorum "$same_running" "$total"; then
        echo degraded
    else
        echo wait
    fi
}
# A change that is not in the fingerprint, such as the VM type, lets the cluster form in the middle of its rollout, so
# it must form again. The slots poll at different moments, so the first slot that notices decides for all.
must_form_again() {
    [ "$is_retry_requested" = yes ] || { [ "$is_rolling" = yes ] && [ "$same" -gt 0 ]; }
}
decide_running() { # seconds since it was last healthy; prints why the process must stop
    if must_form_again; then
        echo "a rollout has replaced another core node"
    elif is_quorum "$gone" "$total"; then
        echo "the cluster has lost its quorum"
    elif [ "$slot_state" = starting ] && [ "$gone" -gt 0 ] && ! is_quorum "$running" "$total"; then
        echo "another core node stopped before the cluster had formed"
    elif [ "$1" -ge "$SLOT_UNHEALTHY_SECONDS" ] && [ "$api" != unknown ]; then
        echo "it has not been healthy for $1 seconds"
    fi
}
