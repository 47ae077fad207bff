"""A manager with an in-memory cloud and nodes, for tests in virtual time."""

import asyncio
from pathlib import Path
from typing import Any

from attrs import define, field

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.aether import AetherError
from aether_infra.manager.assembly import RuntimeManager, create_manager
from aether_infra.manager.cloud_interface import Node, NodeProvider
from aether_infra.manager.demo import API_KEY, DemoAether, DemoCloud, Instance
from aether_infra.manager.journal import Operation
from aether_infra.manager.operations import Timeouts


@define
class DirectAether(DemoAether):
    """Nodes that are called without HTTP, and that a test can make unreachable."""

    unreachable: set[str] = field(factory=set, init=False)
    """Addresses of unreachable nodes; `*` matches all."""

    async def request(self, node: Node, method: str, path: str, **_: object) -> tuple[int, Any]:
        if not self.unreachable & {"*", node.address}:
            now = self.cloud.clock()
            for instance in self.cloud.instances.values():
                if instance.address == node.address and instance.starts_at <= now < instance.dies_at:
                    status, body = self._respond(instance, method, path, API_KEY)
                    return status, None if isinstance(body, str) else body
        raise AetherError("no response")


@define
class DemoCluster:
    """An in-memory cluster and its manager."""

    cloud: DemoCloud
    aether: DirectAether
    manager: RuntimeManager

    @property
    def workers(self) -> list[Instance]:
        """The workers that are listed and not terminating."""
        listed = {node.id for node in DemoCloud.list_nodes(self.cloud) if node.state != "stopping"}
        return [each for each in self.cloud.instances.values() if each.role == "worker" and each.id in listed]

    def core(self, node_id: str) -> Instance:
        """The newest instance of a node."""
        return [each for each in self.cloud.instances.values() if each.node_id == node_id][-1]

    def kill(self, node_id: str) -> None:
        """Kill a node's process, and leave its instance running."""
        self.core(node_id).dies_at = self.cloud.clock()

    async def finish(self, operation: Operation) -> Operation:
        """Wait until an operation is finished."""
        while not (found := self.manager.journal.operation(operation.id)) or not found.finished:
            await asyncio.sleep(1)
        return found


def create_demo_cluster(
    *,
    core_nodes: int = 3,
    min_nodes: int = 3,
    max_nodes: int = 8,
    journal: Path | str = ":memory:",
    scaling: dict[str, Any] | None = None,
    cloud: DemoCloud | None = None,
    provider: NodeProvider | None = None,
    timeouts: Timeouts | None = None,
) -> DemoCluster:
    """Create a cluster and a manager that has not been started. Without `scaling`, it only executes requests.

    If `provider` is given, the manager calls it instead of `cloud`.
    """
    clock = asyncio.get_running_loop().time
    cluster = AetherCluster(name="orders", core_nodes=core_nodes, min_nodes=min_nodes, max_nodes=max_nodes)
    cloud = cloud or DemoCloud(cluster, clock, boot_seconds=20, stop_seconds=30)
    aether = DirectAether(cloud)
    runtime = {
        "provider": "demo",
        "region": "memory",
        "cluster_name": "orders",
        "core_nodes": core_nodes,
        "min_nodes": min_nodes,
        "max_nodes": max_nodes,
        "scaling": scaling,
    }
    manager = create_manager(
        runtime, provider or cloud, journal, api_key=API_KEY, transport=aether, timeouts=timeouts
    )
    manager.aether._request = aether.request  # noqa: SLF001 - HTTP would take most of a test's CPU time
    # Tests stop the manager but never the host, so writes need not reach the disk.
    manager.journal._database.executescript("PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY;")  # noqa: SLF001
    return DemoCluster(cloud, aether, manager)
