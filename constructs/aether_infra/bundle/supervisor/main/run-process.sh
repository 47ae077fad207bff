# Start and stop the node's process.
#
# Reads: java
# Sets: java

launch_node() { # the command that starts the node; default: Java
    rm -f /tmp/failure /tmp/stderr /tmp/kept /tmp/aether-*.jar* /tmp/health/heap /tmp/health/management-port
    rm -f /tmp/heap-used
    forget_repairs
    mkfifo /tmp/stderr
    accept_requests_if false
    reset_request_counts
    report_unready 'Aether is starting'
    record_start
    {
        add_limit_options
        add_agent_option
        if includes isolate-node.sh; then isolate_node; fi
        add_repairs_option
        exec_node "$@"
    } 2>/tmp/stderr &
    java=$!
    start_part relay relay_errors
}
is_node_running() {
    kill -0 "$java" 2>/dev/null
}
# Sets `status` to Java's exit status.
stop_node() { # seconds between SIGTERM and SIGKILL
    stop_parts watcher keeper
    leave_load_balancer
    kill -TERM "$java" 2>/dev/null
    stop_seconds=0
    while is_node_running && [ "$stop_seconds" -lt "$1" ]; do
        pause 1
        stop_seconds=$((stop_seconds + 1))
    done
    kill -KILL "$java" 2>/dev/null
    wait "$java" 2>/dev/null
    status=$? java=''
    overwrite_file /tmp/parts/relay.pid '' # the relay exits by itself, after Java's last lines
}
