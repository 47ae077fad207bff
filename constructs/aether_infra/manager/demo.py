"""An in-memory cloud and Aether cluster, for `serve --demo` and for tests.

The nodes respond like real 1.0.0-alpha nodes, which `tests/integration/manager/test_real_nodes.py` verifies. In
particular, peers keep listing a dead node, and keep reporting a dead leader, for up to a minute. No core node lists
a worker. The health port has the files of `report-worker.sh` and `publish-metrics.sh`.
"""

import json
import time
import zlib
from collections.abc import Callable, Iterable
from datetime import UTC, datetime, timedelta
from math import cos, inf, pi
from typing import Any, Final

import httpx
from attrs import define, field

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.saturation import PROBE_KEY
from aether_infra.cluster.tags import Role
from aether_infra.cluster.worker_report import HEALTH_PATH
from aether_infra.manager.assembly import RuntimeManager, create_manager
from aether_infra.manager.cloud_interface import CloudError, DnsRecord, Node, NodeSpec, NodeState
from aether_infra.manager.controller import Scaling
from aether_infra.manager.node_provider import create_in_any_zone
from aether_infra.manager.operations import Timeouts

ZONES: Final = ("zone-a", "zone-b", "zone-c")
LISTED_SECONDS: Final = (17, 40)
"""Range of the time for which a peer keeps listing a dead node."""
ELECTION_SECONDS: Final = 17.0
"""How long peers keep reporting a dead leader."""
LOST_SECONDS: Final = 45.0
"""How long a core node keeps reporting readiness after the quorum is lost."""
API_KEY: Final = "demo"
APPLICATION: Final = "org.example:demo:1.0.0"


@define(kw_only=True)
class Instance:
    """A VM and the node on it. Times are on the cloud's clock."""

    id: str
    node_id: str
    role: Role
    zone: str
    address: str
    created_at: datetime
    starts_at: float
    """When the node process starts responding."""
    joins_at: float
    dies_at: float = inf
    """When the node process exits."""
    terminates_at: float = inf
    """When the cloud stops listing the instance."""
    registered: bool = False
    """Whether it is registered with the load balancer."""
    lifecycle: str = "ON_DUTY"
    decommissioned_at: float = inf
    partitioned: bool = False
    """Whether this core node is partitioned from its peers. It still reports readiness."""

    def state(self, now: float) -> NodeState:
        """The state that the cloud reports."""
        return "stopping" if self.terminates_at < inf else "running" if self.starts_at <= now else "starting"


@define(slots=False)
class DemoCloud:
    """An in-memory `NodeProvider` that starts with the cluster's core nodes.

    Args:
        cluster: the cluster.
        clock: returns the time in seconds.
        boot_seconds: time until a new node responds. It takes as long again to join the cluster.
        stop_seconds: time that an instance takes to terminate.
    """

    cluster: AetherCluster
    clock: Callable[[], float] = time.monotonic
    boot_seconds: float = 5.0
    stop_seconds: float = 5.0
    instances: dict[str, Instance] = field(factory=dict, init=False)
    """Every instance that was ever created, by id."""
    records: dict[tuple[str, str], DnsRecord] = field(factory=dict, init=False)
    """DNS records by name and type."""
    _count: int = field(default=0, init=False)

    def __attrs_post_init__(self) -> None:
        for index, node_id in enumerate(self.cluster.node_ids):
            instance = self._add(node_id, "core", ZONES[index % len(ZONES)])
            instance.starts_at = instance.joins_at = -inf
            instance.registered = True

    def create_node(self, spec: NodeSpec) -> None:
        """Create a worker."""
        if not any(instance.node_id == spec.node_id for instance in self.instances.values()):
            create_in_any_zone(spec, ZONES, lambda zone: self._add(spec.node_id, "worker", zone))

    def terminate_node(self, node: Node) -> None:
        """Terminate an instance. A core node's instance is replaced."""
        instance = self.instances[node.id]
        if instance.terminates_at == inf:
            instance.dies_at = min(instance.dies_at, self.clock())
            instance.terminates_at = self.clock() + self.stop_seconds
            if node.role == "core":
                replacement = self._add(node.node_id, "core", node.zone)
                replacement.starts_at += self.stop_seconds + max(LISTED_SECONDS)
                replacement.joins_at = replacement.starts_at + self.boot_seconds

    def list_nodes(self) -> list[Node]:
        """List the instances that have not terminated."""
        now = self.clock()
        return [
            Node(
                id=each.id,
                node_id=each.node_id,
                role=each.role,
                state=each.state(now),
                address=each.address,
                zone=each.zone,
                machine_type="demo",
                created_at=each.created_at,
            )
            for each in self.instances.values()
            if each.terminates_at > now
        ]

    def register_target(self, node: Node) -> None:
        """Add a node to the load balancer."""
        self.instances[node.id].registered = True

    def deregister_target(self, node: Node) -> None:
        """Remove a node from the load balancer."""
        self.instances[node.id].registered = False

    def update_dns_record(self, record: DnsRecord) -> None:
        """Change a record."""
        if not record.name.endswith(".example.com"):
            raise CloudError(f"{record.name} is not in the zone example.com")
        self.records[record.name, record.type] = record

    def _add(self, node_id: str, role: Role, zone: str) -> Instance:
        self._count += 1
        now = self.clock()
        instance = Instance(
            id=f"machine-{self._count}",
            node_id=node_id,
            role=role,
            zone=zone,
            address=f"10.0.{self._count // 250}.{self._count % 250 + 1}",
            created_at=datetime.now(UTC) + timedelta(milliseconds=self._count),
            starts_at=now + self.boot_seconds,
            joins_at=now + 2 * self.boot_seconds,
        )
        self.instances[instance.id] = instance
        return instance


@define
class DemoAether(httpx.AsyncBaseTransport):
    """An httpx transport that serves the management API and the health port of the nodes in a `DemoCloud`.

    Args:
        cloud: the instances.
        demand: returns the load at a given time, in fully busy nodes.
    """

    cloud: DemoCloud
    demand: Callable[[float], float] = lambda _: 1.0
    application: bool = False
    """Whether every core node runs an instance of a slice. A drain then never completes."""
    _leader: str = field(default="", init=False)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        """Respond as the node at the requested address."""
        now = self.cloud.clock()
        for instance in self.cloud.instances.values():
            if instance.address == request.url.host and instance.starts_at <= now < instance.dies_at:
                if request.url.port == self.cloud.cluster.ports.health:
                    file = self._health_files(instance).get(request.url.path)
                    status, body = (404, "File not found") if file is None else (200, file)
                else:
                    key = request.headers.get("X-API-Key", "")
                    status, body = self._respond(instance, request.method, request.url.path, key)
                text = body if isinstance(body, str) else json.dumps(body)
                return httpx.Response(status, stream=httpx.ByteStream(text.encode()))
        raise httpx.ConnectError("connection refused", request=request)

    def _health_files(self, node: Instance) -> dict[str, str]:
        has_joined = node.joins_at <= self.cloud.clock()
        cpu_percent = round(100 * self._cpu(node))
        metrics = f"aether_infra_joined {has_joined:d}\naether_infra_cpu_utilization {cpu_percent}e-2\n"
        files = {"/metrics.txt": metrics}
        if has_joined and (node.role == "worker" or self._is_connected(node)):
            files["/serving"] = ""
        if node.role == "worker":
            versions = APPLICATION if self.application else ""
            state = f"serving 1;{versions};;" if has_joined else "starting 0;;;Aether is starting"
            files[HEALTH_PATH.format(node.node_id)] = f"{node.address} {state}\n"
        return files

    def _respond(self, node: Instance, method: str, path: str, key: str) -> tuple[int, Any]:
        if path == "/health/live":
            return 200, {"status": "UP", "nodeId": node.node_id}
        if path == "/health/ready":
            return self._readiness(node)
        if not key:
            return 401, {"error": "X-API-Key header required"}
        if key != API_KEY:
            return 403, {"error": "Invalid API key"}
        return self._respond_to_client(node, method, path)

    def _respond_to_client(self, node: Instance, method: str, path: str) -> tuple[int, Any]:  # noqa: PLR0911 - one return per route
        nodes = self._listed(node)
        leader = self._leader_of(node)
        # Only core nodes have a lifecycle state.
        with_state = [each for each in nodes if each.role == "core"] if self._is_connected(node) else []
        match method, path.split("/")[2:]:
            case "GET", ["status"]:
                return 200, self._status(node, [each.node_id for each in nodes], leader)
            case "GET", ["node", "routes"]:
                return 200, {}  # Nodes omit empty lists.
            case "GET", ["metrics"]:
                return 200, {"load": {each.node_id: self._load(each) for each in nodes}}
            case "GET", ["config", "overrides"]:  # The supervisors write these keys.
                return 200, {
                    PROBE_KEY + each.node_id: f"0 {100 * self._cpu(each):.0f}" for each in with_state
                }
            case "GET", ["slices"]:
                instances = [{"nodeId": each.node_id, "state": "ACTIVE"} for each in with_state]
                slices = [{"artifact": APPLICATION, "instances": instances}] if self.application else []
                return 200, {"slices": slices}
            case "GET", ["nodes", "lifecycle"]:
                return 200, [self._state(each) for each in with_state]
            case "POST", ["node", "drain" | "activate" as verb, node_id]:
                return self._change(verb, [each for each in with_state if each.node_id == node_id])
        return 404, f"File not found: {path}"

    # A node's view of the cluster

    def _alive(self, instances: Iterable[Instance] | None = None) -> list[Instance]:
        now = self.cloud.clock()
        return [
            each for each in instances or self.cloud.instances.values() if each.joins_at <= now < each.dies_at
        ]

    def _is_connected(self, node: Instance) -> bool:
        """Whether a core node reports that it has a quorum."""
        if node.role != "core" or node.joins_at > self.cloud.clock():
            return False
        now = self.cloud.clock()
        quorum = self.cloud.cluster.quorum
        core = [each for each in self.cloud.instances.values() if each.role == "core"]
        return sum(each.joins_at <= now < each.dies_at + LOST_SECONDS for each in core) >= quorum

    def _readiness(self, node: Instance) -> tuple[int, Any]:
        connected = self._is_connected(node)
        peers = sum(each.role == "core" for each in self._alive()) - 1 if node.role == "core" else 0
        status = "UP" if connected else "DOWN"
        consensus = "Cluster active" if connected else "Consensus not established"
        components = [
            {"name": "consensus", "status": status, "detail": consensus},
            {"name": "routes", "status": "UP", "detail": "Route sync received"},
            {"name": "quorum", "status": "UP" if peers else "DOWN", "detail": f"Connected peers: {peers}"},
        ]
        return 200 if connected else 503, {"status": status, "nodeId": node.node_id, "components": components}

    def _listed(self, node: Instance) -> list[Instance]:
        """The nodes that a node lists, including itself and peers that died recently."""
        now = self.cloud.clock()
        (shortest, longest) = LISTED_SECONDS
        listed = {node.node_id: node}
        for each in self.cloud.instances.values():
            seconds = shortest + zlib.crc32(f"{node.id} {each.id}".encode()) % (longest - shortest)
            connected = node.role == each.role == "core" and not (node.partitioned or each.partitioned)
            if connected and each.joins_at <= now < each.dies_at + seconds:
                listed.setdefault(each.node_id, each)
        return list(listed.values())

    def _leader_of(self, node: Instance) -> str:
        """The leader that a node reports. Workers report none."""
        now = self.cloud.clock()
        core = [each for each in self.cloud.instances.values() if each.role == "core"]
        if not any(
            each.node_id == self._leader and each.joins_at <= now < each.dies_at + ELECTION_SECONDS
            for each in core
        ):
            self._leader = min((each.node_id for each in self._alive(core)), default="none")
        return self._leader if self._is_connected(node) else "none"

    def _status(self, node: Instance, listed: list[str], leader: str) -> dict[str, Any]:
        return {
            "uptimeSeconds": int(min(self.cloud.clock() - node.starts_at, 1e6)),
            "cluster": {
                "nodeCount": len(listed),
                "leaderId": leader,
                "nodes": [{"id": each, "isLeader": each == leader} for each in listed],
            },
            "sliceCount": 0,
            "metrics": {"requestsPerSecond": 0.0, "successRate": 100.0, "avgLatencyMs": 0.0},
            "nodeId": node.node_id,
            "status": "running",
            "isLeader": node.node_id == leader,
            "leader": leader,
        }

    def _cpu(self, node: Instance) -> float:
        busy = [each for each in self._alive() if each.registered]
        return min(1.0, self.demand(self.cloud.clock()) / len(busy)) if node in busy else 0.01

    def _load(self, node: Instance) -> dict[str, float]:
        cpu = self._cpu(node)
        return {"heap.used": 5e7, "cpu.usage": cpu, "heap.max": 2e8, "heap.usage": 0.25, "mgmt.port": 8080.0}

    def _state(self, node: Instance) -> dict[str, Any]:
        if node.decommissioned_at <= self.cloud.clock():
            node.lifecycle = "DECOMMISSIONED"
            node.decommissioned_at = inf
        return {"nodeId": node.node_id, "state": node.lifecycle, "updatedAt": 0}

    def _change(self, verb: str, found: list[Instance]) -> tuple[int, Any]:
        """Drain or activate a core node."""
        if not found:
            return 500, {"error": "Node lifecycle not found"}
        [node] = found
        state = self._state(node)["state"]
        target, allowed = {
            "drain": ("DRAINING", ("ON_DUTY",)),
            "activate": ("ON_DUTY", ("DRAINING", "DECOMMISSIONED")),
        }[verb]
        if state not in allowed:
            message = f"Cannot {verb} from {state} (must be {' or '.join(allowed)})"
            return 200, {"success": False, "nodeId": node.node_id, "state": state, "message": message}
        node.lifecycle = target
        drains = verb == "drain" and not self.application
        node.decommissioned_at = self.cloud.clock() + 3 if drains else inf
        message = f"Transition to {target} initiated"
        return 200, {"success": True, "nodeId": node.node_id, "state": target, "message": message}


def oscillating_load(seconds: float) -> float:
    """A load that oscillates between 1 and 5 busy nodes every five minutes."""
    return 3 - 2 * cos(2 * pi * seconds / 300)


def create_demo_manager() -> RuntimeManager:
    """Create the manager of an in-memory cluster with an oscillating load."""
    sizes: dict[str, Any] = {"core_nodes": 3, "min_nodes": 4, "max_nodes": 10}
    cloud = DemoCloud(AetherCluster(name="demo", **sizes))
    started_at = time.monotonic()
    return create_manager(
        {"provider": "demo", "region": "in memory", "cluster_name": "demo", **sizes},
        cloud,
        ":memory:",
        api_key=API_KEY,
        transport=DemoAether(cloud, lambda now: oscillating_load(now - started_at), application=True),
        timeouts=Timeouts(poll_seconds=1, drain_seconds=5),
        scaling=Scaling(
            scale_out_seconds=10,
            scale_in_seconds=30,
            warm_up_seconds=5,
            unhealthy_seconds=20,
            interval_seconds=2,
        ),
    )
