# Print the lines `TIME ACTION APPLICATION [DETAIL]` whose action is too recent at `time` to be repeated.
# An action is recent for `slow` seconds, but a reset with a stage only for `fast` seconds, as its application is down.

function is_recent(acted_at, action, stage) {
    return time - acted_at < (action == "reset" && stage != "" ? fast : slow)
}

is_recent($1, $2, $4)
