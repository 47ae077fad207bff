"""Tags (labels) that the runtime manager, the CLI and Aether itself use to find the nodes of a cluster."""

from collections.abc import Mapping
from typing import Final, Literal

CLUSTER: Final = "aether-cluster"
"""Name of the cluster that owns the resource. The runtime manager ignores resources without this tag."""
ROLE: Final = "aether-role"
NODE_ID: Final = "aether-node-id"
CLUSTER_PORT: Final = "aether-port"
"""Port for traffic between nodes. Without it, Aether's own discovery assumes 9100."""
TEMPLATE: Final = "aether-template"
"""Tag on the workers that the manager creates. Its value is the version of their template."""
MANAGER: Final = "aether-manager"
"""Tag of the runtime manager's VM. Its value is the name of the managed cluster."""

POOL_LABEL: Final = "aether-pool"
"""Label of a Kubernetes node, whose value is its pool's name. It is also the key of the spot pool's taint."""
NODE_POOL: Final = "jvm"
"""On-demand pool for the Aether nodes."""
SPOT_POOL: Final = "spot"
"""Spot pool for the workers, with the taint `aether-pool=spot:NoSchedule`."""
SYSTEM_POOL: Final = "system"
"""Pool of small VMs for the Kubernetes add-ons."""

type Role = Literal["core", "worker"]


def node_tags(
    cluster: str, role: Role, *, cluster_port: int = 8090, node_id: str | None = None
) -> dict[str, str]:
    """Build the tags for a task, pod or VM that runs a node. `cluster` is the name of the cluster."""
    tags = {CLUSTER: cluster, ROLE: role, CLUSTER_PORT: str(cluster_port)}
    return tags | ({NODE_ID: node_id} if node_id else {})


def role_of(cluster: str, tags: Mapping[str, str]) -> Role | None:
    """The role of the task, pod or VM with these tags; None unless it is a node of that cluster."""
    if tags.get(CLUSTER) != cluster or ROLE not in tags:
        return None
    return "core" if tags[ROLE] == "core" else "worker"


def is_manager_worker(cluster: str, tags: Mapping[str, str]) -> bool:
    """Whether the runtime manager has created this node. The workers of a scaling group have no template tag."""
    return role_of(cluster, tags) == "worker" and TEMPLATE in tags


def node_id_of(cluster: str, name: str, tags: Mapping[str, str] | None = None) -> str:
    """The id that a node gives itself: that in its tags, or else its VM's name without the cluster's."""
    return (tags or {}).get(NODE_ID) or name.removeprefix(f"{cluster}-")


def find_pool_label(arguments: object) -> str | None:
    """The label that a node pool gives its nodes. Providers take labels as a map, or as a list of keys and values."""
    if isinstance(arguments, dict):
        if label := arguments.get("value" if arguments.get("key") == POOL_LABEL else POOL_LABEL):
            return str(label)
        arguments = list(arguments.values())
    if isinstance(arguments, list):
        return next(filter(None, map(find_pool_label, arguments)), None)
    return None
