"""Names of the node pools, and how pods select one."""

from typing import Any

from aether_infra.cluster.tags import NODE_POOL, POOL_LABEL, SPOT_POOL, SYSTEM_POOL

__all__ = ["NODE_POOL", "POOL_LABEL", "SPOT_POOL", "SYSTEM_POOL", "on_pool", "toleration"]


def on_pool(pool: str) -> dict[str, Any]:
    """Return the pod `spec` arguments that schedule a pod on a node pool, such as `NODE_POOL`."""
    return {"node_selector": {POOL_LABEL: pool}, "toleration": [toleration(POOL_LABEL, pool)]}


def toleration(key: str, value: str) -> dict[str, str]:
    """Return the toleration for the taint `key=value:NoSchedule`."""
    return {"key": key, "operator": "Equal", "value": value, "effect": "NoSchedule"}
