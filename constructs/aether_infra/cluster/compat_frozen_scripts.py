"""Selects the supervisor of 0.10.0 or 0.11.0, for a cluster whose settings do not fit beside the current one."""

from __future__ import annotations

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.tags import Role
from aether_infra.compat.frozen_scripts import find_frozen_supervisor


def frozen_supervisor(cluster: AetherCluster, role: Role, version: str) -> str:
    """The supervisor that a version of Aether Infra had for a cluster's nodes of one role; empty if it had none."""
    return find_frozen_supervisor(
        version,
        cluster.release.dialect.name,
        worker_mode="standalone" if role == "worker" else "",
        has_proxy=bool(cluster.max_concurrent_requests),
    )
