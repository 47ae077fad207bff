# Make a worker a cluster of one, which only its own supervisor can change: see `java/StandaloneAgent.java`.
#
# Reads: AETHER_API_KEYS CLUSTER_PEERS NODE_ID STANDALONE_REPORT SUPERVISOR leader
# Sets: AETHER_API_KEYS CLUSTER_PEERS CORE_MAX STANDALONE_REPORT

STANDALONE_REPORT=/tmp/standalone-agent.txt

# The cluster's keys keep their roles in the applications, but may only read the management API. So a deployment that
# reaches a worker is rejected. The supervisor gets a key that never leaves the container.
restrict_keys() {
    read -r own_key </proc/sys/kernel/random/uuid || exit
    AETHER_API_KEYS="$(printf %s "$AETHER_API_KEYS" |
        awk -v only_role=VIEWER -f "$SUPERVISOR/common/complete-keys.awk")$own_key:supervisor:service:ADMIN"
}
# A core node may still send to this address, so the worker uses a neighboring port. Call this in the node's subshell.
isolate_node() {
    export CORE_MAX=1 CLUSTER_PORT=$((CLUSTER_PORT ^ 1))
    export CLUSTER_PEERS="$NODE_ID:127.0.0.1:$CLUSTER_PORT"
    export PEERS="$CLUSTER_PEERS"
    add_agent standalone "$STANDALONE_REPORT"
}
# Prints why the standalone agent has failed, in which case no write will ever commit. Returns 1 if it has not failed.
explain_standalone_agent() {
    grep -s -m 1 -vx -e loaded -e applied "$STANDALONE_REPORT" && return
    is_live 127.0.0.1 && [ ! -s "$STANDALONE_REPORT" ] && echo 'the command does not pass JAVA_TOOL_OPTIONS to Java'
}
# The node ignores a blueprint until it is its own leader, and on duty.
accepts_blueprints() {
    grep -qsx applied "$STANDALONE_REPORT" && read_status 127.0.0.1 && [ "$leader" = "$NODE_ID" ] &&
        is_on_duty 127.0.0.1 "$NODE_ID"
}
