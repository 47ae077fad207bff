# Keep the container's environment apart from the supervisor's variables, so that users may choose any names.
#
# The shell would pass its own value of an inherited variable on to the node. And a proxy that is set for the applications,
# in `http_proxy`, would receive the API key and make every node look dead.
#
# Reads: nothing
# Sets: nothing

# The supervisor decides the values of the variables that are left out.
AETHER_INFRA_ENVIRONMENT=$(
    unset AETHER_API_KEYS CLUSTER_PEERS CLUSTER_PORT CORE_MAX GENESIS_VOTERS
    unset JAVA_TOOL_OPTIONS JDK_JAVA_OPTIONS NODE_ID PEERS
    export -p
)
# shellcheck disable=SC2046 # one argument for each name
unset $(awk -f "${0%/*}/common/lower-case-variables.awk")

# Replaces the current subshell.
exec_with_environment() { # command
    eval "$AETHER_INFRA_ENVIRONMENT"
    exec "$@"
}
