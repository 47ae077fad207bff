# Print `APPLICATION TIME` for each application of a plan. It has been in every plan since TIME, which starts as `time`.
# Reads the previous output, a line `-`, and the plan.

function print_once(application) {
    if (!is_printed[application]++) print application, (application in since ? since[application] : time)
}

$0 == "-" {
    is_plan = 1
    next
}
# Ignore a time in the future, which comes from another leader whose clock is ahead.
!is_plan && $2 <= time { since[$1] = $2 }
is_plan && NF { print_once($2) }
