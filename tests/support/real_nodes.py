"""A node provider that runs real Aether nodes as local processes. Requires `AETHER_NODE_JAR`."""

import os
import shutil
import socket
import subprocess
import time
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

import httpx
from attrs import define, evolve, field
from cpu_priority import PRIORITIZE

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.ports import Ports
from aether_infra.cluster.tags import Role
from aether_infra.cluster.worker_report import HEALTH_PATH
from aether_infra.manager.cloud_interface import CloudError, DnsRecord, Node, NodeSpec
from aether_infra.remote.management_api import ApiError, ManagementApi
from aether_infra.remote.member_list import read_membership

OPERATOR_KEY = "operator-0123456789"
CLUSTER_SECRET = "secret-0123456789"  # noqa: S105 - only for tests
"""With the repairs, nodes that share no secret cannot connect."""
START_SECONDS = 300
"""Startup timeout, which allows for a busy host."""
PAUSE_SECONDS = 5
"""Delay between the starts of two core nodes. It makes the leader election more reliable."""
FORMATION_SECONDS = 60
FORMATION_ATTEMPTS = 4
OPTIONS = ["-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1"]


def find_java() -> str:
    """The `java` executable: `AETHER_NODE_JAVA`, or else the one on PATH."""
    return os.environ.get("AETHER_NODE_JAVA") or shutil.which("java") or "java"


@define
class Instance:
    node_id: str
    role: Role
    number: int
    process: subprocess.Popen[bytes]
    created_at: datetime
    registered: bool = False
    terminated: bool = False
    is_forwarding: bool = False


@define(slots=False)
class RealNodes:
    """Runs each node as a process with its own ports. Node number 3 has the virtual address 10.0.0.3."""

    cluster: AetherCluster
    jar: str
    directory: Path
    api_keys: str = f"{OPERATOR_KEY}:manager:service:OPERATOR"
    """The nodes' `AETHER_API_KEYS`."""
    instances: dict[str, Instance] = field(factory=dict, init=False)
    _first_port: int = field(init=False)

    def __attrs_post_init__(self) -> None:
        with socket.socket() as free:
            free.bind(("127.0.0.1", 0))
            # Stay below the ephemeral port range.
            self._first_port = free.getsockname()[1] % 10000 + 20000

    def start_core_nodes(self) -> None:
        """Start all core nodes. If an election deadlocks or a link is lost, start over, as supervisors do."""
        for _ in range(FORMATION_ATTEMPTS):
            self.close()
            self._start_in_order()
            if self._wait_until_formed():
                return
        raise AssertionError("the nodes have formed no complete cluster")

    def _wait_until_formed(self) -> bool:
        for _ in range(FORMATION_SECONDS):
            with suppress(ApiError):
                if all(map(self._has_joined, range(1, self.cluster.core_nodes + 1))):
                    return True
            time.sleep(1)
        return False

    def _has_joined(self, number: int) -> bool:
        url = f"http://127.0.0.1:{self.management_port(number)}"
        api = ManagementApi.connect(url, self.api_keys.partition(":")[0])
        api.send("GET", "/health/ready")  # raises an ApiError until it is
        nodes = read_membership(api)
        return bool(nodes.leader) and len(nodes.connected_core) == self.cluster.core_nodes

    def _start_in_order(self) -> None:
        for number, node_id in enumerate(self.cluster.node_ids, 1):
            self._start(node_id, "core", number)
            self._wait_until_live(number)
            time.sleep(PAUSE_SECONDS)

    def _wait_until_live(self, number: int) -> None:
        url = f"http://127.0.0.1:{self.management_port(number)}/health/live"
        instance = self.instances[f"machine-{number}"]
        for _ in range(START_SECONDS):
            assert instance.process.poll() is None, f"node {number} exited"
            with suppress(httpx.HTTPError):
                if httpx.get(url, timeout=5).is_success:
                    return
            time.sleep(1)
        raise AssertionError(f"node {number} is not live")

    def management_port(self, number: int) -> int:
        return self._first_port + 5 * number

    def add_forwarding_worker(self, node_id: str) -> None:
        """Start a worker as Aether Infra 0.14.0 did by default: as a member of the cluster."""
        self._start(node_id, "worker", len(self.instances) + 1, is_forwarding=True)

    def _start(self, node_id: str, role: Role, number: int, *, is_forwarding: bool = False) -> None:
        # A worker must not join, so it gets ports on which no core node listens.
        offset = 1 if role == "core" or is_forwarding else 3
        peers = ",".join(
            f"{peer}:127.0.0.1:{self.management_port(index) + offset}"
            for index, peer in enumerate(self.cluster.node_ids, 1)
        )
        port = self.management_port(number)
        ports = Ports(management=port, cluster=port + 1, application=port + 2)
        environment = evolve(self.cluster, ports=ports, heap_mib=192).environment(peers, node_id)
        environment |= {"AETHER_API_KEYS": self.api_keys, "AETHER_CLUSTER_SECRET": CLUSTER_SECRET}
        settings = self.directory / f"{number}.toml"
        settings.write_text(environment["NODE_SETTINGS"], encoding="utf-8")
        options = [option for option in environment["JAVA_OPTS"].split() if option != "-XX:+UseZGC"]
        options += [*OPTIONS, "-XX:ActiveProcessorCount=2"]
        with (self.directory / f"{number}.log").open("wb") as log:
            process = subprocess.Popen(
                [*PRIORITIZE, find_java(), *options, "-jar", self.jar, f"--config={settings}"],
                env=environment,
                stdout=log,
                stderr=log,
                start_new_session=True,
            )
        self.instances[f"machine-{number}"] = Instance(
            node_id, role, number, process, datetime.now(UTC), is_forwarding=is_forwarding
        )

    def kill(self, node_id: str) -> None:
        """Kill a node's process. Its instance stays listed."""
        [instance] = [each for each in self.instances.values() if each.node_id == node_id]
        instance.process.kill()
        instance.process.wait()

    def close(self) -> None:
        for instance in self.instances.values():
            instance.process.kill()
            instance.process.wait()

    # NodeProvider

    def create_node(self, spec: NodeSpec) -> None:
        if spec.node_id not in {instance.node_id for instance in self.instances.values()}:
            self._start(spec.node_id, "worker", len(self.instances) + 1)

    def terminate_node(self, node: Node) -> None:
        instance = self.instances[node.id]
        instance.process.terminate()
        instance.registered, instance.terminated = False, True

    def list_nodes(self) -> list[Node]:
        return [
            Node(
                id=id_,
                node_id=instance.node_id,
                role=instance.role,
                state="running",
                address=f"10.0.0.{instance.number}",
                created_at=instance.created_at,
                outdated=instance.is_forwarding,
            )
            for id_, instance in self.instances.items()
            if instance.process.poll() is None or not instance.terminated
        ]

    def register_target(self, node: Node) -> None:
        self.instances[node.id].registered = True

    def deregister_target(self, node: Node) -> None:
        self.instances[node.id].registered = False

    def update_dns_record(self, record: DnsRecord) -> None:
        raise CloudError(f"no DNS zone for {record.name}")


class LoopbackTransport(httpx.AsyncHTTPTransport):
    """Routes requests for a node's virtual address to its management port on loopback.

    These nodes have no supervisor, so this also serves the health port of each live node, as `manager/demo.py` does.
    """

    def __init__(self, nodes: RealNodes) -> None:
        super().__init__(verify=False)
        self._nodes = nodes
        self.cpu_percent = 1
        """The utilization that every node reports."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        number = int(request.url.host.rpartition(".")[2])
        url = request.url.copy_with(host="127.0.0.1", port=self._nodes.management_port(number))
        if request.url.port != self._nodes.cluster.ports.health:
            request.url = url
            return await super().handle_async_request(request)
        live = await super().handle_async_request(httpx.Request("GET", url.copy_with(path="/health/live")))
        await live.aclose()
        text = self._list_health_files(self._nodes.instances[f"machine-{number}"]).get(url.path)
        return httpx.Response(404 if text is None else 200, stream=httpx.ByteStream((text or "").encode()))

    def _list_health_files(self, instance: Instance) -> dict[str, str]:
        if instance.is_forwarding:
            return {}
        return {
            "/serving": "",
            "/metrics.txt": f"aether_infra_joined 1\naether_infra_cpu_utilization {self.cpu_percent}e-2\n",
            HEALTH_PATH.format(instance.node_id): f"10.0.0.{instance.number} serving 0;;;\n",
        }


def runtime(cluster: AetherCluster) -> dict[str, Any]:
    """The Terraform output `runtime` of a cluster of real nodes."""
    return {
        "provider": "real",
        "region": "here",
        "cluster_name": cluster.name,
        "core_nodes": cluster.core_nodes,
        "min_nodes": cluster.min_nodes,
        "max_nodes": cluster.max_nodes,
    }
