# Start Java with the agent that keeps the history of metrics small: see `java/MetricsAgent.java`.
#
# /tmp/metrics-agent.txt  has the agent's report for this process. It is empty if Java has not loaded the agent
#
# Reads: API_KEEPS_METHOD_HISTORY REPAIRS SUPERVISOR
# Sets: nothing

AGENT_REPORT=/tmp/metrics-agent.txt
can_load_agent=yes

wants_agent() {
    [ -n "$API_KEEPS_METHOD_HISTORY" ]
}
# Every JVM reads JAVA_TOOL_OPTIONS, even one that a custom command starts. Call this function in the node's subshell.
add_java_option() { # option
    export JAVA_TOOL_OPTIONS="$1${JAVA_TOOL_OPTIONS:+ $JAVA_TOOL_OPTIONS}"
}
add_agent() { # name, file for its report
    add_java_option "-javaagent:${SUPERVISOR%/*}/repairs.jar=$1:$2"
}
add_agent_option() {
    rm -f "$AGENT_REPORT"
    wants_agent && [ "$can_load_agent" = yes ] || return
    true >"$AGENT_REPORT" && add_agent metrics "$AGENT_REPORT"
}
# Returns 0, and disables the agent for the next process, if a node without the repairs exited before the agent loaded.
# A JVM exits if it cannot load an agent, for example without the module java.instrument.
give_up_agent() {
    [ "$REPAIRS" != on ] || return
    [ -e "$AGENT_REPORT" ] && [ ! -s "$AGENT_REPORT" ] && [ ! -e /tmp/joined ] && [ ! -e /tmp/restart ] || return
    log "Java has exited before it loaded the metrics agent. Starting it without the agent"
    can_load_agent=no
}
is_agent_failing() {
    wants_agent && [ -e /tmp/joined-once ] && ! grep -qsx applied "$AGENT_REPORT" || return
    if [ -e /tmp/health/metrics-agent ]; then return; fi
    log "the metrics agent has no effect: $(grep -s -m 1 -vx loaded "$AGENT_REPORT" || echo 'it has not run in the node')"
}
