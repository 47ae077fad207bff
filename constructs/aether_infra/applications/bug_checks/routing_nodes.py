"""Which nodes of a cluster may get its routes wrong."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from attrs import frozen

from aether_infra.applications.bug_checks.route_faults import RouteFault, find_route_faults
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import read_expected_jvms
from aether_infra.cluster.dialects import Bug
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.membership import read_membership


@frozen
class RoutingNodes:
    """The nodes that select routes by their prefixes."""

    unrepaired: Sequence[str] = ()
    """Those that are not known to have the web repairs."""

    def find_faults(self, routes: Iterable[DeclaredRoute]) -> list[RouteFault]:
        """What can go wrong with some routes on these nodes."""
        return find_route_faults(routes) if self.unrepaired else []


def read_routing_nodes(api: ManagementApi) -> RoutingNodes:
    """Read the nodes' reports."""
    if not api.dialect.has(Bug.MATCHES_PREFIXES):
        return RoutingNodes()
    jvms = read_expected_jvms(api, SharedState.read(api), read_membership(api))
    return RoutingNodes(jvms.without_web_repairs)
