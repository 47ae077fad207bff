# The watcher of a standalone worker: decide whether the worker gets traffic or restarts, without asking a core node.
#
# /tmp/connected      exists once the process accepts blueprints
# /tmp/worker/failed  exists from a failure until the worker serves again
#
# `watch-node.sh` describes the other files.
#
# Reads: BUSY_TIMEOUT DEAD_TIMEOUT DRAIN_CHECKS FAST_INTERVAL INTERVAL_SECONDS PART_CHECK_INTERVAL START_SECONDS
#   STUCK_TIMEOUT WORKER
# Sets: nothing

# Sets `silent_since`. Time under overload does not count, because a restart would leave the load to fewer nodes.
observe_management_port() {
    if is_live 127.0.0.1; then
        silent_since=''
    elif [ -z "$silent_since" ] || [ -e /tmp/health/overloaded ] || [ -e /tmp/health/shedding ]; then
        silent_since=$(now)
    fi
    set_flag /tmp/health/management-port [ -n "$silent_since" ]
}
# Sets `worker_condition`:
#
#   booting        the process does not accept blueprints yet
#   unrecognized   the process will never accept blueprints, because the agent has failed
#   loading        the process has not yet run some version of each application
#   running        the process has run each application. It may be behind by now, or too busy for its management API
#   switching      the keeper wants the worker out of the load balancer: see `take-turns.sh`
#   lacking        the process cannot start an application that the core nodes run
#   hung           the management API has been silent for BUSY_TIMEOUT, so the worker cannot follow the record
#   dead           the process does not respond, and does no work
observe_worker() {
    if [ ! -e /tmp/connected ] && accepts_blueprints; then touch /tmp/connected; fi
    if [ ! -e /tmp/connected ]; then
        if agent_error=$(explain_standalone_agent); then worker_condition=unrecognized; else worker_condition=booting; fi
        return
    fi
    observe_management_port
    if [ -n "$silent_since" ] && ! is_working; then
        worker_condition=dead
    elif [ -n "$silent_since" ] && [ "$(seconds_since "$silent_since")" -ge "$BUSY_TIMEOUT" ]; then
        worker_condition=hung
    elif [ -e "$WORKER/lacks" ]; then
        worker_condition=lacking
    elif [ ! -e "$WORKER/generation" ]; then
        worker_condition=loading
    elif [ -e "$WORKER/leaving" ]; then
        worker_condition=switching
    else
        worker_condition=running
    fi
}
# A process with little CPU starts slowly. A restart would only repeat its work.
is_starting_slowly() { # seconds since its launch
    if [ "$1" -ge $((START_SECONDS - DEAD_TIMEOUT)) ] && is_working; then last_worked_at=$observed_at; fi
    [ -n "$last_worked_at" ] && [ $((observed_at - last_worked_at)) -lt "$DEAD_TIMEOUT" ] && [ "$1" -lt "$BUSY_TIMEOUT" ]
}
# Returns 0 while load balancers may still send requests to a worker that has stopped serving.
is_draining_worker() {
    [ -n "$served_at" ] && [ $((observed_at - served_at)) -lt $(((DRAIN_CHECKS + 1) * INTERVAL_SECONDS)) ]
}
# A pod stays ready for one more check: see `ready_if`.
has_drained() {
    [ "$worker_condition" = switching ] && [ -e "$WORKER/leaving" ] &&
        [ $((observed_at - condition_since)) -ge $(((DRAIN_CHECKS + 2) * INTERVAL_SECONDS)) ]
}
expects_requests() {
    is_draining_worker || { [ "$worker_condition" = switching ] && ! has_drained; }
}
# Aether remembers a resource that has failed, such as a database, so only a new process can start the application.
must_restart_worker() { # seconds in this condition
    case $worker_condition in
    booting) ! is_starting_slowly "$1" && [ "$1" -ge "$START_SECONDS" ] ;;
    dead) [ "$1" -ge "$DEAD_TIMEOUT" ] ;;
    lacking | hung) [ "$1" -ge "$STUCK_TIMEOUT" ] && ! is_draining_worker ;;
    *) return 1 ;;
    esac
}
describe_worker() {
    case $worker_condition in
    booting) echo "Aether is starting${last_worked_at:+ slowly, so it may need more CPU}" ;;
    unrecognized) echo "a standalone worker needs Aether 1.0.0-alpha, and our agent does not recognize this node: $agent_error" ;;
    loading)
        if [ -e "$WORKER/record" ]; then
            echo 'it is starting its applications'
        else
            echo 'it is waiting for a quorum of the core nodes to name the applications'
        fi
        ;;
    switching) echo 'it is changing the version of an application' ;;
    lacking) echo "it cannot start $(cat "$WORKER/lacks")" ;;
    hung) echo 'its management API does not respond' ;;
    dead) echo 'Aether does not respond' ;;
    esac
}
is_worker_serving() {
    [ -e /tmp/health/serving ]
}
can_worker_respond() {
    [ "$worker_condition" != dead ]
}
publish_worker_state() {
    case $worker_condition in
    running)
        if [ ! -e /tmp/joined-once ]; then log 'the worker runs the applications of its cluster'; fi
        served_at=$observed_at
        touch /tmp/joined /tmp/joined-once
        set_flag "$WORKER/failed" false
        ;;
    unrecognized | lacking | hung | dead) set_flag "$WORKER/failed" true ;;
    esac
    accept_requests_if expects_requests
    serve_if [ "$worker_condition" = running ]
    ready_if is_worker_serving can_worker_respond
    set_flag /tmp/health/standalone-agent [ "$worker_condition" = unrecognized ]
    report_readiness describe_worker
}
run_watcher_round() {
    last_condition=$worker_condition
    observe_worker
    if [ "$worker_condition" != booting ]; then stop_if_unrepaired; fi
    observed_at=$(now)
    if [ -e /tmp/health/serving ]; then served_at=$observed_at; fi
    if [ "$worker_condition" != "$last_condition" ]; then condition_since=$observed_at; fi
    publish_worker_state
    set_flag "$WORKER/drained" has_drained
    if must_restart_worker $((observed_at - condition_since)); then
        if [ "$worker_condition" = booting ]; then echo 'Aether does not start'; else describe_worker; fi >/tmp/restart
    fi
}
watch_worker() {
    until [ -e /tmp/restart ]; do
        run_watcher_round
        case $worker_condition in
        booting | loading) pause 1 ;;
        switching) pause "$FAST_INTERVAL" ;;
        *) pause "$PART_CHECK_INTERVAL" ;;
        esac
    done
}
