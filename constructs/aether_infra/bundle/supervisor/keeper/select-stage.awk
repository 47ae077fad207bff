# Print `SLICE INSTANCES` for the `want` facts of the application `id`, up to the stage `last`, or `all`.
# Unless `repairs` is `on`, the earlier stages leave one of the `nodes` connected core nodes free for the last stage:
# see `StopThenStart.plan` in `strategies.py`.

function select_slice(application, slice, instances, stage) {
    if (application != id) return
    if (last == "all" || (repairs == "on" && stage <= last)) print slice, instances
    else if (stage <= last) print slice, (nodes > 1 && nodes < instances ? nodes : instances) - 1
}

$1 == "want" { select_slice($2, $3, $4, $5) }
