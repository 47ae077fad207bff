# Keep the container's environment apart from the supervisor's variables, so that users may choose any names.
#
# If both had a variable of the same name, the node would inherit the supervisor's value. And if `http_proxy` is set for
# the applications, wget would send the API key to that proxy, and every node would look dead.
#
# Reads: nothing
# Sets: nothing

# Save the environment, except for the variables that the supervisor sets for the node.
AETHER_INFRA_ENVIRONMENT=$(
    unset AETHER_API_KEYS CLUSTER_PEERS CLUSTER_PORT CORE_MAX GENESIS_VOTERS
    unset JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS NODE_ID PEERS
    export -p
)
# shellcheck disable=SC2046 # one argument for each name
unset $(awk -f "${0%/*}/common/lower-case-variables.awk")

# Replaces the current subshell with a command that gets the saved environment.
exec_with_environment() { # command
    eval "$AETHER_INFRA_ENVIRONMENT"
    exec "$@"
}
