"""Selects what a node runs by its release: this package's supervisor for 1.0.0-alpha, and otherwise `runtime`'s."""

from aether_infra.bundle import archive
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.tags import Role
from aether_infra.runtime import bundle, launch


def pack_node_bundle(cluster: AetherCluster) -> bytes:
    """The nodes' bundle as a tar file."""
    return archive.pack_bundle() if cluster.release.dialect == ALPHA else bundle.pack_bundle()


def digest_node_bundle(cluster: AetherCluster) -> str:
    """The SHA-256 of the nodes' bundle, in hexadecimal."""
    return archive.digest_bundle() if cluster.release.dialect == ALPHA else bundle.digest_bundle()


def list_supervisor_arguments(cluster: AetherCluster, role: Role) -> list[str]:
    """The arguments of the bundle's `supervisor/start.sh`."""
    if cluster.release.dialect == ALPHA:
        return [role, ALPHA.name, "on" if cluster.repairs else "off"]
    return launch.list_arguments(cluster, role)


def node_environment(cluster: AetherCluster, peers: str, node_id: str | None = None) -> dict[str, str]:
    """The environment variables of a node. The arguments are those of `runtime.launch.render_environment`."""
    if cluster.release.dialect == ALPHA:
        return cluster.environment(peers, node_id)
    return launch.render_environment(cluster, peers, node_id)
