# Print the gauges for lines `NAME RUNS IS_COMPLETE`. The samples of one metric must be adjacent.

function sample(metric, application, value) {
    return "aether_infra_application_" metric "{application=\"" application "\"} " value "\n"
}

{
    running = running sample("running", $1, $2)
    complete = complete sample("complete", $1, $3)
}
END { printf "%s%s", running, complete }
