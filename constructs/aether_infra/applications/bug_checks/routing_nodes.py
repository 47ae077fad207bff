"""Which nodes of a cluster may get its routes wrong."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from attrs import frozen

from aether_infra.applications.bug_checks.route_faults import (
    RouteFault,
    find_forwarding_faults,
    find_route_faults,
)
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import read_expected_jvms
from aether_infra.applications.responses import read_slices
from aether_infra.cluster.dialects import Bug
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.membership import read_membership


@frozen
class RoutingNodes:
    """The nodes that select routes by their prefixes."""

    unrepaired: Sequence[str] = ()
    """Those that run slices, and are not known to have the web repairs."""
    may_forward: bool = False
    """Whether a forwarding worker exists, or can exist."""

    def find_faults(self, routes: Iterable[DeclaredRoute]) -> list[RouteFault]:
        """What can go wrong with some routes on these nodes."""
        if self.unrepaired:
            return find_route_faults(routes)
        return find_forwarding_faults(routes) if self.may_forward else []


def read_routing_nodes(api: ManagementApi, cluster: DeployedCluster | None) -> RoutingNodes:
    """Read the nodes' reports. `cluster` is None if only the URL is known."""
    if not api.dialect.has(Bug.MATCHES_PREFIXES):
        return RoutingNodes()
    state = SharedState.read(api)
    nodes = read_membership(api)
    unrepaired = {*read_expected_jvms(api, state, nodes).without_web_repairs}
    workers = {*nodes.connected} - {*nodes.core}
    if unrepaired & workers:  # The repairs change nothing on a worker that only forwards.
        unrepaired -= workers - {node for each in read_slices(api) for node in each.states}
    can_forward = _allows_forwarding_workers(cluster) if cluster else not (state.workers or nodes.is_local)
    return RoutingNodes(sorted(unrepaired), may_forward=bool(workers) or can_forward)


def _allows_forwarding_workers(cluster: DeployedCluster) -> bool:
    """The output of a team's own stack does not have the limit, so such a cluster may have any number."""
    if cluster.has_workers:
        return False
    limit = cluster.outputs.get("runtime", {}).get("max_nodes")
    return limit is None or int(limit) > cluster.core_nodes
