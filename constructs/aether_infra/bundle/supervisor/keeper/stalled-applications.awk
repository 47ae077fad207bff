# Print `APPLICATION REASON;...` for the overdue applications. Reads the `overdue` facts, and then the lines of a plan.

function reason(action, application, line) {
    if (action == "wait") return "waits" substr(line, length("wait " application) + 1)
    if (line == "reset " application) return "waits for Aether to restore its number of instances"
    return "waits for Aether to " action " it: see the log of the leader"
}

{
    action = $1
    application = $2
}
action == "overdue" {
    is_overdue[application] = 1
    next
}
action != "ignore" && application in is_overdue {
    printf "%s%s %s", (count++ ? ";" : ""), application, reason(action, application, $0)
}
