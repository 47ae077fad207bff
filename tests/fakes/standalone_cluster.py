"""A manager with standalone workers, for tests in virtual time. Like real nodes, these report their CPU late."""

import asyncio
from math import inf
from typing import Any

import httpx
from attrs import define, evolve, field
from demo_cluster import DemoCluster, DirectAether

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.assembly import create_manager
from aether_infra.manager.cloud_interface import Node, NodeSpec
from aether_infra.manager.demo import API_KEY, DemoCloud, Instance

CPU_SECONDS = 75
"""`measure-cpu.sh` keeps a value for `PROBE_INTERVAL`, and up to one `REPORT_INTERVAL` more."""
BUSY_SECONDS = 40
"""A real node has reached its full speed this long after its first response."""


@define(slots=False)
class UpgradedCloud(DemoCloud):
    """A cloud that can still have the forwarding workers of 0.14.0, which come from an earlier template."""

    forwarding: set[str] = field(factory=set, init=False)
    """Their node ids."""

    def add_forwarding_worker(self, node_id: str) -> None:
        self.forwarding.add(node_id)
        self.create_node(NodeSpec(node_id=node_id))
        *_, instance = self.instances.values()
        instance.starts_at = instance.joins_at = -inf
        instance.registered = True

    def list_nodes(self) -> list[Node]:
        return [evolve(node, outdated=node.node_id in self.forwarding) for node in super().list_nodes()]


@define
class SupervisedNodes(DirectAether):
    """`unreachable` applies only to the management port.

    The core nodes list a forwarding worker, and it has no report. Source: `manager/demo.py` of Aether Infra 0.14.0.
    """

    closed: set[str] = field(factory=set, init=False)
    """Addresses whose health port drops the manager's packets; `*` matches all."""
    files: dict[str, dict[str, str | None]] = field(factory=dict, init=False)
    """Replaces files of the health port, by address. None removes one."""
    _samples: dict[str, tuple[float, float]] = field(factory=dict, init=False)

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        assert "X-API-Key" not in request.headers
        if self.closed & {"*", request.url.host}:
            await asyncio.Event().wait()
        return await super().handle_async_request(request)

    def _listed(self, node: Instance) -> list[Instance]:
        members = (each for each in self._alive() if each.node_id in self.cloud.forwarding)
        return [*super()._listed(node), *(each for each in members if not each.partitioned)]

    def _health_files(self, node: Instance) -> dict[str, str]:
        if node.node_id in self.cloud.forwarding:
            return {}
        files = super()._health_files(node) | self.files.get(node.address, {})
        return {path: text for path, text in files.items() if text is not None}

    def _cpu(self, node: Instance) -> float:
        now = self.cloud.clock()
        if node.id not in self._samples or now - self._samples[node.id][1] >= CPU_SECONDS:
            self._samples[node.id] = 1.0 if now < node.joins_at + BUSY_SECONDS else super()._cpu(node), now
        return self._samples[node.id][0]


@define
class StandaloneCluster(DemoCluster):
    cloud: UpgradedCloud
    aether: SupervisedNodes

    @property
    def created(self) -> int:
        """How many workers have ever existed."""
        return sum(each.role == "worker" for each in self.cloud.instances.values())

    async def load(self, busy_nodes: float, seconds: float) -> None:
        self.aether.demand = lambda _: busy_nodes
        await asyncio.sleep(seconds)


def create_standalone_cluster(
    *, min_nodes: int = 3, max_nodes: int = 12, **scaling: float
) -> StandaloneCluster:
    """Create a manager that has not been started."""
    sizes: dict[str, Any] = {"core_nodes": 3, "min_nodes": min_nodes, "max_nodes": max_nodes}
    cloud = UpgradedCloud(AetherCluster(name="orders", **sizes), asyncio.get_running_loop().time)
    nodes = SupervisedNodes(cloud, application=True)
    runtime = {"provider": "demo", "region": "memory", "cluster_name": "orders", **sizes}
    runtime["scaling"] = {"interval_seconds": 30, "scale_out_seconds": 0, "scale_in_seconds": 0, **scaling}
    manager = create_manager(runtime, cloud, ":memory:", api_key=API_KEY, transport=nodes)
    manager.aether._request = nodes.request  # noqa: SLF001 - HTTP would take most of a test's CPU time
    manager.operations.timeouts = evolve(manager.operations.timeouts, poll_seconds=15)
    return StandaloneCluster(cloud=cloud, aether=nodes, manager=manager)
