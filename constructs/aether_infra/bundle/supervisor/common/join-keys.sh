# Merge the API keys of all three variables into the one list that the node reads: see `cluster/api_keys.py`.
#
# Reads: AETHER_API_KEY AETHER_API_KEYS AETHER_CLIENT_KEY
# Sets: AETHER_API_KEYS

# A role belongs in the fourth part of an entry. Without one, the node would make KEY:NAME:VIEWER an administrator.
AETHER_API_KEYS=$(printf %s "${AETHER_API_KEYS:-}" | tr ';' '\n' | sed -E \
    's/^[^:]*: *(viewer|operator)\s*$/&:service:\1/I; s/^[^:]*:[^:]*: *(viewer|operator)\s*$/&:\1/I' | tr '\n' ';')
# The node takes all API keys from one list, in which the last entry for a key wins.
export AETHER_API_KEYS="${AETHER_API_KEY:+$AETHER_API_KEY:aether-infra:service:OPERATOR;}$AETHER_API_KEYS${AETHER_CLIENT_KEY:+;$AETHER_CLIENT_KEY:client:service:VIEWER}"
