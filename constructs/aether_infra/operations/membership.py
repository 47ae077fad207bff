"""Which nodes are healthy, according to both Aether and the platform."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import evolve, field, frozen

from aether_infra.cluster.membership import Membership
from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP, blocking_nodes
from aether_infra.operations.connection import open_api
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.membership import read_membership
from aether_infra.remote.nodes import MISSING, PlatformNode, add_missing_core_nodes
from aether_infra.remote.tunnels import LOOPBACK

VIEW_SECONDS: Final = 10
SAMPLES_PER_NODE: Final = 3
"""A load balancer chooses the node for each request, so it is queried several times. It can still miss a node."""


def has_quorum(view: Membership) -> bool:
    """Whether an observer can speak for the cluster. One that is cut off lists nobody, and can still name a leader."""
    return len(view.connected_core) >= view.quorum and view.leader in view.connected


def judge_nodes(
    cluster: DeployedCluster, nodes: Iterable[PlatformNode], views: Sequence[Membership]
) -> dict[str, str]:
    """Return the state of each core node for `blocking_nodes`, given the views of the nodes that have responded."""
    slot_of = cluster.release.slot_of
    trusted = next(filter(has_quorum, views), None)
    observers = {slot_of(view.observer) for view in views}

    def judge(node: PlatformNode) -> str:
        if trusted is None:
            is_stopped = cluster.is_on_vms and not node.ready and node.reason != MISSING
            return DOWN if is_stopped or node.name in observers else UNKNOWN
        if node.name not in map(slot_of, trusted.connected):
            return DOWN
        return UP if node.ready else UNKNOWN  # Its peers list a node for a while after it has stopped.

    return {node.name: judge(node) for node in nodes}


def read_views(api: ManagementApi, access: ClusterAccess | None) -> list[Membership]:
    """Read the view of the node behind `api`, followed by those of the other core nodes that respond."""
    first = read_membership(api)
    if api.routes.node_status != api.routes.status:  # The leader responds for every node.
        return [first]
    if access and not access.management_url:
        nodes = [node for node in access.nodes.find("core") if node.name != first.observer]
        with ThreadPoolExecutor(8) as pool:
            views = list(filter(None, pool.map(partial(_read_through_tunnel, api, access), nodes)))
    else:
        views = list(_sample_views(api, SAMPLES_PER_NODE * len(first.core)))
    others = {*first.core} - {first.observer}
    return [first, *{view.observer: view for view in views if view.observer in others}.values()]


def _read_through_tunnel(api: ManagementApi, access: ClusterAccess, node: PlatformNode) -> Membership | None:
    with suppress(AccessError, ApiError), access.tunnels.open([node]) as (_, port, _):
        return read_membership(evolve(api, url=f"http://{LOOPBACK}:{port}").within(VIEW_SECONDS))
    return None


def _sample_views(api: ManagementApi, samples: int) -> Iterator[Membership]:
    api = api.within(VIEW_SECONDS)
    for _ in range(samples):
        with suppress(ApiError):
            yield read_membership(api)


def describe_blockers(names: Iterable[str], states: dict[str, str]) -> str:
    """Say which core nodes are not up."""
    return ", ".join(
        f"{name} is down" if states[name] == DOWN else f"{name} is not known to be up" for name in names
    )


@frozen
class CoreStatus:
    """The core nodes at one moment, by their names on the platform."""

    states: dict[str, str] = field(factory=dict)
    leader: str = ""
    problem: str = ""
    """What is wrong with the cluster as a whole."""

    @property
    def healthy(self) -> frozenset[str]:
        """The nodes that Aether lists and that the platform reports as ready."""
        return frozenset(name for name, state in self.states.items() if state == UP)


@frozen
class MembershipProbe:
    """Queries a cluster whose nodes restart. Each query connects anew, to a node that is up.

    A method that ends in `_problem` returns an empty string if there is none, as `wait_until` expects.
    """

    access: ClusterAccess
    key: str
    """A key that every node accepts before and after its restart."""

    def read(self) -> Membership:
        """Read the nodes that Aether lists."""
        with open_api(self.access, self.key) as api:
            return read_membership(api)

    def read_core(self) -> CoreStatus:
        """Read which core nodes are healthy."""
        try:
            membership = self.read()
        except (AccessError, ApiError) as error:
            return CoreStatus(problem=error.message)
        cluster = self.access.cluster
        nodes = self.access.nodes.find("core")
        if not cluster.namespace:  # The list of pods already has the missing ones.
            nodes = add_missing_core_nodes(cluster, nodes, ("core",))
        states = judge_nodes(cluster, nodes, [membership])
        if has_quorum(membership):
            return CoreStatus(states, cluster.release.slot_of(membership.leader))
        if membership.leader in membership.connected:
            return CoreStatus(states, problem=f"{membership.observer} has no quorum")
        return CoreStatus(states, problem="the cluster has no leader")

    def count_workers(self) -> int:
        """Count the workers that Aether lists; 0 if it does not respond."""
        try:
            return self.read().workers
        except (AccessError, ApiError):
            return 0

    def quorum_problem(self, without: PlatformNode) -> str:
        """Report why a core node may not stop."""
        core = self.read_core()
        if core.problem:
            return core.problem
        states = {without.name: UNKNOWN, **core.states}
        return describe_blockers(blocking_nodes(without.name, states), states)

    def missing_core_problem(self) -> str:
        """Report core nodes that are not healthy."""
        core = self.read_core()
        missing = self.access.cluster.core_nodes - len(core.healthy)
        return core.problem or (f"{missing} of the core nodes did not rejoin" if missing > 0 else "")

    def readiness_problem(self) -> str:
        """Report core nodes or a manager that are down, with the platform's reasons."""
        down = [node for node in self.access.nodes.find("core", "manager") if not node.ready]
        return (
            "; ".join(f"{node.name} is not ready: {node.reason}" for node in down)
            or self.missing_core_problem()
        )

    def core_rejoin_problem(self, node: PlatformNode) -> str:
        """Report a core node that Aether does not list. The platform's own health status can be outdated."""
        core = self.read_core()
        return core.problem or ("" if node.name in core.healthy else f"Aether does not list {node.name} yet")

    def worker_rejoin_problem(self, node: PlatformNode, workers_before: int) -> str:
        """Report a restarted worker by counting: a replacement has another id, and an autoscaler may remove it."""
        listed = self.count_workers()
        running = sum(each.ready for each in self.access.nodes.find("worker"))
        if listed >= min(workers_before, running):
            return ""
        return f"Aether does not list {node.name} or its replacement yet"
