"""Which nodes are healthy, according to both Aether and the platform."""

import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from typing import Final

from attrs import define, evolve, field, frozen

from aether_infra.applications.desired import SharedState
from aether_infra.cluster.dialects import ALPHA
from aether_infra.cluster.evidence import ELECTION_SECONDS, judge_nodes
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP, blocking_nodes
from aether_infra.operations.connection import open_api
from aether_infra.operations.worker_list import WorkerReports, WorkerState
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError
from aether_infra.remote.inventory import MISSING, PlatformNode, add_missing_core_nodes
from aether_infra.remote.local_ports import LOOPBACK
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_membership, read_statuses

FIRST_NODE_AWAY: Final = (
    "Only the first core node can end a loss of the quorum, so restart no other until it is back"
)
VIEW_SECONDS: Final = 10
SAMPLES_PER_NODE: Final = 3
"""A load balancer chooses the node for each request, so it is queried several times. It can still miss a node."""


@frozen
class Observation:
    """The core nodes according to the platform, and the views of those that have responded."""

    cluster: DeployedCluster
    nodes: Sequence[PlatformNode]
    views: Sequence[Membership]

    def judge(self, *, has_lasted: bool = False) -> dict[str, str]:
        """Return the state of each core node for `blocking_nodes`."""
        views = self.views
        responding = {view.observer for view in views}
        states = judge_nodes((node.name for node in self.nodes), views, responding, has_lasted=has_lasted)
        for node in self.nodes:
            if not node.ready and states[node.name] != DOWN:
                is_stopped = self.cluster.is_on_vms and node.reason != MISSING
                is_listed = any(node.name in view.connected for view in views if view.has_leader)
                states[node.name] = DOWN if is_stopped and not is_listed else UNKNOWN
        return states


@define
class Verdicts:
    """Judges a series of observations, to tell an election from a cluster that stays without a leader."""

    _doubts: dict[tuple[str, str], float] = field(factory=dict)
    """Since when each node has been unknown, with the state that it gets if the evidence lasts."""
    is_final: bool = False
    """Whether waiting would prove no more."""

    def judge(self, observation: Observation) -> dict[str, str]:
        """Return the state of each core node."""
        now = time.monotonic()
        states = observation.judge()
        lasting = observation.judge(has_lasted=True)
        self._doubts = {each: self._doubts.get(each, now) for each in lasting.items() - states.items()}
        states |= dict(each for each, since in self._doubts.items() if now - since >= ELECTION_SECONDS)
        self.is_final = states == lasting
        return states


def read_views(api: ManagementApi, access: ClusterAccess | None) -> list[Membership]:
    """Read the view of the node behind `api`, followed by those of the other core nodes that respond."""
    if api.dialect is not ALPHA:
        return [status.members for status in read_statuses(api, VIEW_SECONDS)]
    first = read_membership(api)
    if access and not access.management_url:
        nodes = [node for node in access.nodes.find("core") if node.name != first.observer]
        with ThreadPoolExecutor(8) as pool:
            views = list(filter(None, pool.map(partial(_read_through_tunnel, api, access), nodes)))
    else:
        views = list(_sample_views(api, SAMPLES_PER_NODE * len(first.core)))
    others = {*first.core} - {first.observer}
    return [first, *{view.observer: view for view in views if view.observer in others}.values()]


def _read_through_tunnel(api: ManagementApi, access: ClusterAccess, node: PlatformNode) -> Membership | None:
    with suppress(AccessError, ApiError), access.tunnels.open([node], is_optional=True) as (_, port, _):
        return read_membership(evolve(api, url=f"http://{LOOPBACK}:{port}").within(VIEW_SECONDS))
    return None


def _sample_views(api: ManagementApi, samples: int) -> Iterator[Membership]:
    api = api.within(VIEW_SECONDS)
    for _ in range(samples):
        with suppress(ApiError):
            yield read_membership(api)


def _describe_outage(view: Membership) -> str:
    return f"{view.observer} has no quorum" if view.leader in view.connected else "the cluster has no leader"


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
        # This only follows the progress of a restart. `quorum_problem` decides about the next one.
        states = self._observe([membership]).judge(has_lasted=membership.has_leader)
        if membership.has_leader:
            return CoreStatus(states, membership.leader)
        return CoreStatus(states, problem=_describe_outage(membership))

    def _observe(self, views: Sequence[Membership]) -> Observation:
        cluster = self.access.cluster
        nodes = self.access.nodes.find("core")
        if not cluster.namespace:  # The list of pods already has the missing ones.
            nodes = add_missing_core_nodes(cluster, nodes, ("core",))
        return Observation(cluster, nodes, views)

    def quorum_problem(self, without: PlatformNode, verdicts: Verdicts) -> str:
        """Report why a core node may not stop."""
        try:
            with open_api(self.access, self.key) as api:
                views = read_views(api, self.access)
        except (AccessError, ApiError) as error:
            return error.message
        states = {without.name: UNKNOWN, **verdicts.judge(self._observe(views))}
        if not any(view.has_quorum for view in views):  # No node could rejoin on its own.
            return _describe_outage(views[0])
        first = min(states)
        connected = {name for view in views if view.has_quorum for name in view.connected}
        if api.dialect is ALPHA and without.name in connected and first not in connected:
            return f"{first} is down. {FIRST_NODE_AWAY}"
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

    def worker_problem(self, others: Collection[str]) -> str:
        """Report a restarted worker, or its replacement, that exists and does not serve.

        Args:
            others: the names of the workers that ran beside it, which are not waited for.
        """
        reports = WorkerReports({}, are_current=False)
        forwarding: Collection[str] = ()
        with suppress(AccessError, ApiError), open_api(self.access, self.key) as api:
            state = SharedState.read(api)
            view = read_membership(api)
            reports = WorkerReports(state.workers, are_current=view.has_leader and not state.locks)
            forwarding = view.connected
        nodes = {node.name: node for node in self.access.nodes.find("worker") if node.name not in others}
        return "; ".join(
            worker.describe()
            for worker in reports.match(self.access.cluster, [*nodes.values()], forwarding)
            if worker.name in nodes and not worker.may_serve and worker.state is not WorkerState.STOPPED
        )
