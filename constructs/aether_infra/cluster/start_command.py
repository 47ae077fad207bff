"""The command that starts a node's container: which supervisor it gets, with which repairs, and in which form."""

from __future__ import annotations

from typing import TYPE_CHECKING

from attrs import evolve

from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.repairs import SERVICE, embed_repairs
from aether_infra.cluster.supervisor import (
    POD_SCRIPT,
    STANDALONE_SCRIPTS,
    add_proxy_script,
    render_supervisor,
)
from aether_infra.cluster.tags import Role

if TYPE_CHECKING:
    from aether_infra.cluster.cluster import AetherCluster


def wants_repairs(cluster: AetherCluster) -> bool:
    """Whether the nodes get the repairs, if their platform has room for them."""
    return cluster.repairs is not False and cluster.release.dialect == ALPHA


def without_repairs(cluster: AetherCluster) -> AetherCluster:
    """The cluster for a platform whose supervisor cannot contain the repairs."""
    return evolve(cluster, repairs=False)


def supervisor_source(cluster: AetherCluster, role: Role = "core", *, on_kubernetes: bool = False) -> str:
    """The supervisor of a cluster's nodes of one role, with the parts that they need."""
    scripts = STANDALONE_SCRIPTS if role == "worker" else cluster.release.restart_policy.supervisor_scripts
    if not on_kubernetes:
        scripts = tuple(name for name in scripts if name != POD_SCRIPT)
    if cluster.max_concurrent_requests:
        scripts = add_proxy_script(scripts)
    source = render_supervisor(scripts, cluster.release.dialect)
    return embed_repairs(source, is_argument=on_kubernetes) if wants_repairs(cluster) else source


def script_command(cluster: AetherCluster, script: str) -> list[str]:
    """The command of a node's container, given the supervisor or a script that runs it."""
    return ["sh", "-c", script, "start-node", *cluster.command]


def pod_command(cluster: AetherCluster, launcher: str) -> list[str]:
    """The command of a pod, given the launcher of a supervisor for Kubernetes."""
    return ["sh", "-c", launcher, "start-node", *repair_arguments(cluster), *cluster.command]


def repair_arguments(cluster: AetherCluster) -> list[str]:
    """The arguments with the repairs that a supervisor for Kubernetes does not contain."""
    return [SERVICE.assignment] if wants_repairs(cluster) else []


def vm_start_command(cluster: AetherCluster, role: Role = "core") -> list[str]:
    """The command of a node on a VM. Its supervisor is plain, because the user data is compressed as a whole."""
    return script_command(cluster, supervisor_source(cluster, role))


def liveness_port(cluster: AetherCluster, role: Role) -> int:
    """The port on which a cloud checks the liveness path, to decide whether it replaces a VM.

    A worker's supervisor responds in place of Aether. While the core nodes are down, Aether may be too busy
    to respond, and no replacement could start.
    """
    return cluster.ports.health if role == "worker" else cluster.ports.management
