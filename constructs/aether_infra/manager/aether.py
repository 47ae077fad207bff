"""Client for the nodes' management API: health, load and draining."""

import asyncio
import json
import math
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from functools import partial
from http import HTTPStatus
from typing import Any, Final, Literal

import httpx
from attrs import evolve, field, frozen

from aether_infra.cluster.aether_versions import Release
from aether_infra.cluster.dialects import ALPHA, Dialect
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.saturation import parse_utilizations
from aether_infra.cluster.worker_report import WorkerReport
from aether_infra.errors import AetherInfraError
from aether_infra.manager.cloud_interface import Node
from aether_infra.manager.health_port import SupervisorState
from aether_infra.runtime import routes
from aether_infra.runtime.responses import NodeStatus, slot_of

REQUEST_SECONDS: Final = 5.0
"""Deadline for a complete response."""
MAX_RESPONSE_BYTES: Final = 1024 * 1024
MAX_CONNECTIONS: Final = 50
DIALECTS: Final = (routes.DIALECT, ALPHA)
ACTIVE_STATES: Final = frozenset(dialect.active_state for dialect in DIALECTS)
DRAINED_STATES: Final = frozenset(state for dialect in DIALECTS for state in dialect.drained_states)


class AetherError(AetherInfraError):
    """A node did not respond, or rejected a request."""


@frozen(kw_only=True)
class Health:
    """What the nodes reported at one point in time, keyed by the names of their slots."""

    ready: frozenset[str] = frozenset()
    """Core nodes that report readiness and that a quorum is connected to. Readiness alone is not enough, because a
    partitioned node keeps reporting it even after the network has recovered."""
    live: frozenset[str] = frozenset()
    """Nodes whose process is running, and workers whose supervisor responds."""
    listed: frozenset[str] = frozenset()
    """Nodes that a ready core node lists. The lists can be a minute old, so never rely on them alone."""
    views: Sequence[Membership] = field(default=(), eq=False)
    """What each ready core node lists."""
    unrecognized: frozenset[str] = frozenset()
    """Core nodes that respond, but with an API that is not in the table of dialects."""
    lifecycle: Mapping[str, str] = field(factory=dict)
    """Lifecycle state of each core node, such as `ON_DUTY` or `DRAINING`."""
    idle: frozenset[str] = frozenset()
    """Core nodes that have finished draining."""
    leader: str = ""
    """The leader according to the ready core nodes; empty if there is none or they disagree."""
    cpu: Mapping[str, float] = field(factory=dict)
    """Load of each node, from 0 to 1: what its supervisor reports, or else its host's load average per vCPU."""
    core_cpu: Mapping[str, float] = field(factory=dict)
    """CPU utilization of the container of each running core node whose supervisor reports it."""
    supports_draining: bool = False
    """Whether a core node can be drained and activated again. In later versions a drain stops the process."""
    supervisors: Mapping[str, SupervisorState] = field(factory=dict)
    """What the health ports say. They are read only if the cluster can have workers."""
    unobserved: frozenset[str] = frozenset()
    """Live workers whose health port does not respond. Nobody knows whether they serve."""

    def has_quorum(self, quorum: int) -> bool:
        """Whether at least `quorum` core nodes are ready and have a leader."""
        return len(self.ready) >= quorum and self.leader in self.ready

    def is_conclusive(self, quorum: int) -> bool:
        """Whether a worker that is not serving can be considered unhealthy."""
        return self.has_quorum(quorum) and not self.unrecognized

    @property
    def drained(self) -> frozenset[str]:
        """Core nodes that are draining or drained. They still vote."""
        return frozenset(node_id for node_id, state in self.lifecycle.items() if state in DRAINED_STATES)

    @property
    def serving(self) -> frozenset[str]:
        """Nodes that accept requests: ready core nodes, live members, and those whose supervisor says so.

        The members include the forwarding workers of 0.14.0, so that they serve until it is their turn to be replaced.
        """
        return (self.ready | (self.live & self.listed) | self.passing) - self.drained

    @property
    def passing(self) -> frozenset[str]:
        """Core nodes and workers that are known to pass the load balancer's health check."""
        return frozenset(node_id for node_id, state in self.supervisors.items() if state.is_serving)

    @property
    def reports(self) -> dict[str, WorkerReport]:
        """The report of each worker."""
        return {node_id: state.report for node_id, state in self.supervisors.items() if state.report}

    def explain_worker(self, node_id: str) -> str:
        """Why a worker does not count as serving; empty if it does, or if the reason is unknown."""
        if node_id in self.unobserved:
            return "the manager cannot read its health port"
        report = self.reports.get(node_id)
        return report.reason if report and node_id not in self.serving else ""

    def with_supervisors(self, probed: Sequence[Node], states: Mapping[str, SupervisorState]) -> Health:
        """Add the responses of the nodes whose health port was probed."""
        workers = {node.node_id for node in probed if node.role == "worker"}
        running = {node_id: state for node_id, state in states.items() if state.is_serving or state.report}
        cpu = {node_id: state.cpu for node_id, state in running.items() if state.cpu is not None}
        return evolve(
            self,
            supervisors=states,
            unobserved=(self.live & workers).difference(states),
            live=self.live.union(running),
            cpu={**self.cpu, **cpu},
            core_cpu={**self.core_cpu, **{node_id: cpu[node_id] for node_id in cpu.keys() - workers}},
        )


@frozen(kw_only=True)
class _Consensus:
    """What the core nodes' statuses say together. `Health` describes the fields."""

    ready: tuple[Node, ...]
    views: Sequence[Membership]
    listed: frozenset[str]
    unrecognized: frozenset[str]
    leader: str


class AetherClient:
    """Client for the management API of all nodes of a cluster.

    Image tags move, so the API dialect comes from probing each core node and not from the configured version.

    Args:
        release: the configured version of Aether, which determines the health check paths.
        quorum: how many core nodes, including itself, must be connected to a core node for it to count as ready.
        port: the nodes' management port.
        api_key: a key with the OPERATOR role; empty if the nodes require none.
        transport: replaces the network in tests and in the demo.
    """

    def __init__(
        self,
        release: Release,
        *,
        quorum: int = 0,
        port: int = 8080,
        api_key: str = "",
        transport: httpx.AsyncBaseTransport | None = None,
    ) -> None:
        self._release = release
        self._quorum = quorum
        self._port = port
        self._process_ids: dict[str, str] = {}
        """The id of each node's current process, by stable name."""
        self._dialects: dict[str, Dialect] = {}
        """The dialect of each core node that last reported its status, by the cloud's id."""
        self._http = httpx.AsyncClient(
            headers={"Accept-Encoding": "identity", **({"X-API-Key": api_key} if api_key else {})},
            limits=httpx.Limits(max_connections=MAX_CONNECTIONS),
            timeout=None,  # noqa: S113 - `_request` has a deadline for the whole response
            transport=transport,
            trust_env=False,  # Nodes are never behind a proxy.
        )

    async def close(self) -> None:
        """Close all connections."""
        await self._http.aclose()

    async def find_ready(self, nodes: Iterable[Node]) -> frozenset[str]:
        """Probe the readiness of each core node directly, because its peers list a dead node for up to a minute."""
        core = [node for node in nodes if node.role == "core"]
        return (await self._probe_health(core, self._release.readiness_path))[0]

    async def read_health(self, nodes: Sequence[Node]) -> Health:
        """Probe all nodes, and read the cluster's state from the ready core nodes."""
        core = [node for node in nodes if node.role == "core"]
        passed, not_found = await self._probe_health(core, self._release.readiness_path)
        # A worker's readiness says nothing about its applications, so it only gets a liveness check.
        others = [node for node in nodes if node.node_id not in passed]
        live, without_liveness = await self._probe_health(others, self._release.liveness_path)

        sources = [node for node in core if node.node_id in passed]
        members = await self._read_membership(sources)
        dialects = {node: self._dialects[node.id] for node in members.ready if node.id in self._dialects}
        metrics = await self._query(dialects, "metrics")
        states = _lifecycle_states(await self._query(dialects, "lifecycles"))
        slices = await self._query(dialects, "slices") if "DRAINING" in states.values() else []
        ready = frozenset(node.node_id for node in members.ready)
        # On 1.0.0-rc4, the manager's key cannot read these keys. The health port has the same figures.
        on_alpha = {node: dialect for node, dialect in dialects.items() if dialect is ALPHA}
        core_cpu = _reported_cpu(await self._query(on_alpha, "config_overrides"), ready)
        return Health(
            ready=ready,
            # A node that responds and is a member of the cluster is alive, even if its health check has moved.
            live=passed | live | (without_liveness & members.listed),
            listed=members.listed,
            views=members.views,
            unrecognized=not_found | members.unrecognized,
            lifecycle=states,
            idle=_find_idle(states, ready, slices),
            leader=members.leader,
            cpu=_cpu_by_node(metrics) | core_cpu,
            core_cpu=core_cpu,
            supports_draining=self._supports_draining(dialects.values()),
        )

    async def _read_membership(self, sources: Sequence[Node]) -> _Consensus:
        """Read the status of the core nodes that report readiness."""
        responses = dict(zip(sources, await asyncio.gather(*map(self._read_status, sources)), strict=True))
        connections = Counter(id_ for _, status in responses.values() for id_ in _connected_ids(status))
        # A partitioned node reports stale data about its peers, so it is ignored.
        statuses = {
            node: status
            for node, (_, status) in responses.items()
            if connections[node.node_id] >= self._quorum
        }
        return _Consensus(
            ready=tuple(statuses),
            views=tuple(filter(None, statuses.values())),
            listed=frozenset(id_ for status in statuses.values() for id_ in _connected_ids(status)),
            unrecognized=frozenset(node.node_id for node in sources if _is_unrecognized(*responses[node])),
            leader=_agreed_leader(statuses.values()),
        )

    async def _query(self, dialects: Mapping[Node, Dialect], route: str) -> list[Any]:
        """Read a route from each node, at the path of its dialect."""
        paths = [(node, getattr(dialect.routes, route)) for node, dialect in dialects.items()]
        results = await asyncio.gather(*(self._get(node, path) for node, path in paths))
        return [document for _, document in results]

    def _supports_draining(self, dialects: Collection[Dialect]) -> bool:
        """Whether a drain can be undone. Until a node has been identified, the configured version decides."""
        return any(each.routes.activate for each in dialects) if dialects else self._release.draining

    async def read_slices(self, node: Node) -> list[Any] | None:
        """Read the slices and their instances from one core node. Returns None if it does not report them."""
        dialect = self._dialects.get(node.id)
        if not dialect:
            return None
        _, document = await self._get(node, dialect.routes.slices)
        return _items(document, "slices") if isinstance(document, dict) else None

    async def change(self, verb: Literal["drain", "activate"], node: Node, ready: Sequence[Node]) -> None:
        """Drain or activate a core node. A drained node keeps running and voting.

        Raises:
            AetherError: none of the ready core nodes accepted the request.
        """
        problem = "no core node is ready"
        for source in ready:
            dialect = self._dialects.get(source.id)
            if not dialect or not dialect.routes.activate:  # Never start a drain that cannot be undone.
                continue
            path = getattr(dialect.routes, verb).format(node.node_id)
            try:
                status, document = await self._request(source, "POST", path)
            except AetherError as error:
                problem = str(error)
                continue
            # A rejection also has status 200, and a node rejects a transition to the state that it is already in.
            done = DRAINED_STATES if verb == "drain" else ACTIVE_STATES
            if _value(document, "success") is True or str(_value(document, "state")) in done:
                return
            problem = dialect.error_reason(document) or f"{source.node_id} responded with status {status}"
        raise AetherError(f"cannot {verb} {node.node_id}: {problem}")

    async def _probe_health(self, nodes: Iterable[Node], path: str) -> tuple[frozenset[str], frozenset[str]]:
        """Run a health check. Returns the nodes that pass it, and the nodes that do not have the route."""
        reachable = [node for node in nodes if node.address]
        responses = await asyncio.gather(*(self._get(node, path) for node in reachable))
        results = [(node.node_id, *response) for node, response in zip(reachable, responses, strict=True)]
        passed = frozenset(node_id for node_id, _, document in results if _passes(node_id, document))
        return passed, frozenset(node_id for node_id, status, _ in results if status == HTTPStatus.NOT_FOUND)

    async def _read_status(self, node: Node) -> tuple[int, Membership | None]:
        """Read a core node's view of the cluster, identifying its dialect first. An unknown API gives status 404."""
        dialect = self._dialects.get(node.id)
        for candidate in () if dialect else DIALECTS:
            status, document = await self._get(node, candidate.probe)
            if document is not None:
                dialect = candidate
                break
            if status not in {HTTPStatus.OK, HTTPStatus.NOT_FOUND}:
                return status, None  # Continuing would mistake the node for an older version of Aether.
        if dialect is None:
            return HTTPStatus.NOT_FOUND, None
        process_id = self._process_ids.get(node.node_id, node.node_id)
        status, document = await self._get(
            node, dialect.routes.node_status.format(process_id), keeps_ids=True
        )
        if document is None:  # The node may have restarted with a different version of Aether.
            self._dialects.pop(node.id, None)
        else:
            self._dialects[node.id] = dialect
        try:
            return status, Membership.parse(document) if dialect is ALPHA else NodeStatus.parse(
                document
            ).members
        except AttributeError, LookupError, OverflowError, TypeError, ValueError:
            return status, None

    async def _get(self, node: Node, path: str, *, keeps_ids: bool = False) -> tuple[int, Any]:
        """Send a GET request. The status is 0 if there is no response; the document is None after any error."""
        try:
            status, document = await self._request(node, "GET", path, keeps_ids=keeps_ids)
        except AetherError:
            return 0, None
        return status, document if status == HTTPStatus.OK else None

    async def _request(
        self, node: Node, method: str, path: str, *, keeps_ids: bool = False
    ) -> tuple[int, Any]:
        """Send a request. Returns the status, and the body if it is a JSON object or array.

        Unless `keeps_ids` is set, the body names slots instead of processes.

        Raises:
            AetherError: the request failed or timed out, or the response is too large.
        """
        url = f"http://{node.address}:{self._port}{path}"
        body = bytearray()
        try:
            async with asyncio.timeout(REQUEST_SECONDS), self._http.stream(method, url) as response:
                async for chunk in response.aiter_raw():
                    body += chunk
                    if len(body) > MAX_RESPONSE_BYTES:
                        raise AetherError(f"{node.node_id}: {path} exceeds {MAX_RESPONSE_BYTES} bytes")
        except (httpx.HTTPError, TimeoutError, ValueError) as error:
            reason = str(error) or type(error).__name__
            raise AetherError(f"{node.node_id} did not respond to {path}: {reason}") from error
        try:
            document = json.loads(
                body, object_hook=None if keeps_ids else partial(self._use_stable_names, node)
            )
        except ValueError, RecursionError:
            document = None
        return response.status_code, document if isinstance(document, dict | list) else None

    def _use_stable_names(self, source: Node, item: dict[str, Any]) -> dict[str, Any]:
        """Replace the process ids in a JSON object with stable names, and remember the source's process id."""
        match item:
            case {"status": "UP", "nodeId": str(node_id)} if slot_of(node_id) == source.node_id:
                self._process_ids[source.node_id] = node_id
        return {
            slot_of(key): slot_of(value) if isinstance(value, str) else value for key, value in item.items()
        }


def _passes(node_id: str, document: Any) -> bool:
    """Whether a health check has succeeded on this node. Another node may have taken over the address."""
    return document is not None and _value(document, "nodeId") in (node_id, None)


def _connected_ids(status: Membership | None) -> Collection[str]:
    """The nodes that a node is connected to, including itself."""
    return status.connected if status else ()


def _lifecycle_states(documents: Iterable[Any]) -> dict[str, str]:
    entries = [entry for document in documents if isinstance(document, list) for entry in document]
    return {str(_value(entry, "nodeId")): str(_value(entry, "state")) for entry in entries}


def _is_unrecognized(code: int, status: Membership | None) -> bool:
    return code == HTTPStatus.NOT_FOUND or (code == HTTPStatus.OK and not _connected_ids(status))


def _agreed_leader(statuses: Iterable[Membership | None]) -> str:
    leaders = {status.leader for status in statuses if status}
    return leaders.pop() if len(leaders) == 1 else ""


def _find_idle(states: Mapping[str, str], ready: Collection[str], documents: Iterable[Any]) -> frozenset[str]:
    placements = [
        {str(_value(each, "nodeId")): _value(each, "state") for each in _items(slice_, "instances")}
        for document in documents
        for slice_ in _items(document, "slices")
    ]
    return frozenset(node_id for node_id in states if _is_idle(node_id, states, ready, placements))


def _is_idle(
    node_id: str,
    states: Mapping[str, str],
    ready: Collection[str],
    placements: Sequence[Mapping[str, object]],
) -> bool:
    """Whether a core node has no work left that another node could take over.

    Aether starts a new instance of each slice before it stops the one on a draining node. If every other core node
    already runs one, it waits forever for a free node (observed on 1.0.0-alpha).

    `placements` has the state of each slice's instances, by node.
    """
    if states[node_id] != "DRAINING":
        return states[node_id] in DRAINED_STATES
    others = {other for other in ready if states.get(other) in ACTIVE_STATES} - {node_id}
    return bool(placements) and all(
        others <= instances.keys() and "ACTIVE" in map(instances.get, others)
        for instances in placements
        if node_id in instances
    )


def _reported_cpu(overrides: Iterable[Any], ready: Collection[str]) -> dict[str, float]:
    reports = [parse_utilizations(each) for each in overrides if isinstance(each, dict)]
    return {node_id: cpu for report in reports for node_id, cpu in report.items() if node_id in ready}


def _cpu_by_node(metrics: Iterable[Any]) -> dict[str, float]:
    loads: dict[str, float] = {}
    for document in metrics:
        by_node = _value(document, "load")
        for node_id, values in by_node.items() if isinstance(by_node, dict) else ():
            cpu = _value(values, "cpu.usage")
            if isinstance(cpu, int | float) and 0 <= cpu < math.inf:
                loads[str(node_id)] = float(min(cpu, 1))
    return loads


def _value(item: Any, key: str) -> Any:
    return item.get(key) if isinstance(item, dict) else None


def _items(item: Any, key: str) -> list[Any]:
    value = _value(item, key)
    return value if isinstance(value, list) else []
