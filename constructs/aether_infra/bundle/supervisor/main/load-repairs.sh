# Start Java with the agent that repairs bugs of Aether, and stop a node that lacks it: see `java/RepairAgent.java`.
#
# /tmp/repair-agent.txt  has the lines that the agent has reported in this process
# /tmp/unrepaired        exists if the node has responded although the agent has not run
#
# Reads: REPAIRS ROLE SUPERVISOR
# Sets: jvm_report

REPAIRS_REPORT=/tmp/repair-agent.txt

# Call this function in the node's subshell, after the other agents. Java then loads the repairs before anything else.
add_repairs_option() {
    if [ "$REPAIRS" = on ]; then add_agent repairs "$REPAIRS_REPORT"; fi
}
forget_repairs() {
    rm -f "$REPAIRS_REPORT" /tmp/unrepaired
}
lacks_repairs() {
    [ "$REPAIRS" = on ] && [ ! -e /tmp/joined-once ] && ! grep -qsx applied "$REPAIRS_REPORT"
}
# The agent ends Java if a repair fails, but a custom command can keep Java from loading the agent. So the watcher calls
# this function once the node responds, and before the node can join or get traffic.
stop_if_unrepaired() {
    lacks_repairs || return 0
    touch /tmp/unrepaired /tmp/restart
    exit
}
list_java_modules() (
    unset JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS
    java --list-modules 2>/dev/null
)
# Prints why the repairs have not loaded. Returns 1 if Java has ended for another reason, such as an invalid option.
explain_missing_repairs() {
    if grep -s -m 1 -vx loaded "$REPAIRS_REPORT"; then
        return 0
    elif [ -e /tmp/unrepaired ]; then
        echo 'the command does not pass JAVA_TOOL_OPTIONS to Java'
    else
        java_modules=$(list_java_modules) && ! echo "$java_modules" | grep -q '^java\.instrument@' &&
            echo 'Java lacks the module java.instrument'
    fi
}
print_repairs_remedy() {
    if [ "$ROLE" = worker ] && [ ! -s "$REPAIRS_REPORT" ]; then
        echo 'A worker always needs our Java agents, so correct its image or its command'
    else
        echo 'Use an image with Aether 1.0.0-alpha, or set repairs = false to run another build'
    fi
}
# Exits the container if Java has ended because the repairs do not load. A new process would fail in the same way.
exit_if_unrepaired() {
    lacks_repairs && repairs_error=$(explain_missing_repairs) || return 0
    record_restart 'the repairs of Aether do not load'
    pause 1 # for Java's last lines to reach the log
    log "the node cannot start: the repairs of Aether do not load: $repairs_error. $(print_repairs_remedy)"
    exit 1
}
check_carriers() { # sets `carriers_state`
    if ! carriers_cause=$(grep -s '^carriers: ' "$REPAIRS_REPORT"); then
        carriers_state=ok
    elif [ "$carriers_state" != failed ]; then
        carriers_state=failed
        log "the node runs without its carrier threads: ${carriers_cause#* }"
    fi
}
# Sets `jvm_report`, which `cluster/jvm_report.py` reads. It is empty while Java starts.
describe_jvm() {
    jvm_report=''
    ! lacks_repairs || return
    heap_mib=${heap_mib:-$(grep -s ^jvm_gc_max_data_size_bytes /tmp/health/metrics.txt |
        awk -f "$SUPERVISOR/main/bytes-to-mib.awk")}
    if [ "$REPAIRS" = off ]; then
        jvm_report="[repairs=off heap=${heap_mib:-0}]"
    else
        check_carriers
        jvm_report="[service=applied][web=applied carriers=$carriers_state][repairs=applied heap=${heap_mib:-0}]"
    fi
}
