# Print `RANK QUEUE VERDICT FAILED SWITCHING...` for the worker `own`. The turns of the `ignored` workers do not count.
#
# RANK       how many workers have a lower id
# QUEUE      how many of those serve a generation other than `generation`, and so may want a turn too
# VERDICT    before `own` asks for a turn: `free` if it may ask, or else `taken`. Once it has asked: `granted`, `taken`
#            if it must give way, or `contested` if another worker must give way
# FAILED     how many workers have failed
# SWITCHING  the ids of the others that have asked for a turn

function count_peer(id,    is_earlier) {
    is_earlier = (id "" < own "")
    rank += is_earlier
    if (state[id] == "failed") failed++
    if (state[id] == "serving") serving++
    if (state[id] == "serving" && ran[id] != generation) queue += is_earlier
    if (state[id] != "switching" || has_word(ignored, id)) return
    switching_ids = switching_ids " " id
    switching++
    earlier_switching += is_earlier
}
# A quarter of the workers, but at least one, may be out of the load balancer at a time.
function judge_turn(    turns) {
    turns = int((serving + switching + 1) / 4)
    if (turns == 0) turns = 1
    if (state[own] != "switching") return (switching < turns ? "free" : "taken")
    if (switching < turns) return "granted"
    return (earlier_switching < turns ? "contested" : "taken")
}

END {
    for (id in state) if (id != own) count_peer(id)
    print rank + 0, queue + 0, judge_turn(), failed + 0, switching_ids
}
