# Merge the API keys of all variables into the one list that the node reads: see `cluster/api_keys.py`.
#
# The node key is derived from the cluster's secret, and exists only on a node with the repairs. It is read-only, but
# unlike the client key it may read the record and the JARs: see `java/repairs/Viewers.java`.
#
# Reads: AETHER_API_KEY AETHER_API_KEYS AETHER_CLIENT_KEY AETHER_CLUSTER_SECRET NODE_KEY_NAME REPAIRS SUPERVISOR
#   node_key
# Sets: AETHER_API_KEYS node_key

node_key=''
if [ "$REPAIRS" = on ] && [ -n "${AETHER_CLUSTER_SECRET:-}" ]; then
    node_key=$(printf 'node key %s' "$AETHER_CLUSTER_SECRET" | sha256sum)
    node_key=${node_key%% *}
fi
AETHER_API_KEYS=$(printf '%s;' "${AETHER_API_KEY:-}:aether-infra:service:OPERATOR" "${AETHER_API_KEYS:-}" \
    "${AETHER_CLIENT_KEY:-}:client:service:VIEWER" "$node_key:$NODE_KEY_NAME:$NODE_KEY_NAME:VIEWER" |
    awk -f "$SUPERVISOR/common/complete-keys.awk")
export AETHER_API_KEYS
