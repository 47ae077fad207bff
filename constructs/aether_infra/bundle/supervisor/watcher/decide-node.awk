# Decide what to do about a node. The only input is one snapshot: see `take_snapshot` in `decide-node.sh`.
# The log has the snapshot of every restart, so `echo SNAPSHOT | awk -f decide-node.awk` repeats that decision.
#
# Prints `yes` or `no`, for whether the node gets traffic, and then an action, unless the node must wait:
#
#   join             the node has joined its cluster
#   proceed          a rolling update may continue, though the node has not joined
#   fall-back        rely on the node's own health checks
#   restart REASON   restart the node
#   repair REASON    restart the node in the same container, which is faster
#   reform REASON    like `repair`, but the other core nodes restart too, and form a new cluster

function is(name) {
    return fact[name] == "yes"
}
function number(name) {
    return fact[name] + 0
}
# The timeout grows with each restart.
function has_lasted(first_timeout) {
    return seconds >= first_timeout * (number("restarts") + 1)
}
function is_drained() {
    return number("idle") >= number("drain")
}

# Returns true if the node can respond for every application. It needs routes and links only to forward requests.
function has_applications() {
    if (is("suspended")) return 0
    return is("runs-all") || !(is("lost-routes") || is("lacks-link"))
}
# The nodes restart one at a time, the first core node last, because the others find each other through it. After its
# restart, a node waits for all others. While a core node is down, a restart costs the quorum, so the wait doubles.
function seconds_until_turn(    turns) {
    turns = number("restarts") ? number("size") : number("later") + 1
    if (is("joined") && number("peers") < number("size") - 1) turns *= 2
    return turns * timeout - number("leaderless")
}
function is_about_to_restart() {
    if (is("no-dns") || is("no-first")) return 0
    if (state == "leaderless" && seconds_until_turn() <= number("drain")) return 1
    return is("stuck") || number("resize")
}
# A node gets traffic while it can respond for its applications as part of a quorum.
function serves() {
    if (state == "unknown") return is("unmanaged") && is("ready")
    if (state == "busy") return is("serving")
    if (state == "dead" || state == "isolated" || is("deaf")) return 0
    return is("joined") && is("quorum") && has_applications() && !is_about_to_restart()
}

function decide_dead() {
    if (is("unmanaged") || seconds < timeout || is("starting")) return
    return is("starved") ? "restart it lacks the CPU to start" : "restart it does not respond"
}
function decide_busy() {
    if (seconds >= timeout && !is("overloaded")) return "restart its management API does not respond"
}
# A core node does not join without a slice that the other nodes run, so that a rolling update stops at this node. After
# the timeout, it joins without an application that runs nowhere, so that an update can fix that application.
function decide_joining() {
    if (!is("runs-all") && (is("lacked-slice") || seconds < timeout)) return
    if ((is("complete") && has_applications()) || seconds >= timeout) return "join"
}
function decide_connected() {
    if (!is("joined")) return decide_joining()
    if (number("resize") && is_drained()) return "restart the cluster gets " fact["resize"] " core nodes"
}
# An isolated node must restart, because Aether never reconnects, and some processes never become active.
function decide_isolated() {
    if (has_lasted(timeout)) return (is("joined") ? "repair" : "restart") " the core nodes run without it"
}
# While the first core node is down, no restart helps: no other new process proposes a leader (`LeaderManager`).
function decide_leaderless() {
    if (is("no-first") || seconds_until_turn() > 0 || !is_drained()) return
    return (is("joined") ? "repair" : "restart") " a quorum of the core nodes runs, but has no leader"
}
function decide_repair() {
    return is("writes") ? "repair it does not run " fact["inactive"] : "repair writes are failing"
}
function decide_action() {
    if (state == "dead") return decide_dead()
    # Later versions of Aether never accept a node id again, so a restart would remove the node permanently.
    if (state == "unknown") return seconds >= timeout ? "fall-back" : ""
    if (is("no-dns") && is("joined")) return # without DNS, a new process would not find its peers
    if (state == "busy") return decide_busy()
    if (is("lost-quorum")) return "reform it has lost the quorum"
    if (is("stuck") && is_drained()) return decide_repair()
    if (state == "connected") return decide_connected()
    if (state == "isolated") return decide_isolated()
    if (state == "leaderless") return decide_leaderless()
    if (!is("cut-off")) return "proceed" # when a cluster is created, the rolling update must continue with the next node
}

{
    for (i = 1; i <= NF; i++) {
        colon = index($i, ":")
        fact[substr($i, 1, colon - 1)] = substr($i, colon + 1)
    }
    state = fact["state"]
    seconds = number("seconds")
    timeout = number("timeout")
    action = decide_action()
    if (action == "join") fact["joined"] = "yes"
    if (action == "fall-back") fact["unmanaged"] = "yes"
    print (serves() ? "yes" : "no"), action
}
