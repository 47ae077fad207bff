# Print `APPLICATION TIME` for each application of a plan: since when it has been in every plan, or else `time`.
# Reads the previous output, a line `-`, and the plan.

function print_once(application) {
    if (!is_printed[application]++) print application, (application in since ? since[application] : time)
}

$0 == "-" {
    is_plan = 1
    next
}
# A later time comes from another leader, whose clock is ahead.
!is_plan && $2 <= time { since[$1] = $2 }
is_plan && NF { print_once($2) }
