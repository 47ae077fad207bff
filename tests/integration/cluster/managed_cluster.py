"""Steps in which the runtime manager controls real nodes of Aether 1.0.0-rc4, through `/api/cloud/*`.

It takes the arguments and the steps of `worker_cluster.py`. The stack must have the size of `--staging`.
"""

import asyncio
import subprocess
import threading
import time
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from datetime import UTC, datetime
from http import HTTPStatus
from typing import Any

import httpx
import local_cluster
from bursts import send_burst
from local_cluster import OPERATOR_KEY, Node, log
from stacks import SECRETS
from worker_cluster import WorkerCluster

from aether_infra.cluster.aether_versions import RC4_RELEASE
from aether_infra.cluster.saturation import parse_utilizations
from aether_infra.manager import cloud_interface
from aether_infra.manager.assembly import create_manager
from aether_infra.manager.controller import Scaling
from aether_infra.manager.http_api import ApiKeys, create_app
from aether_infra.manager.operations import Timeouts

MANAGER_KEY = "manager-0123456789abcdef"
RUNTIME = {
    "provider": "local",
    "region": "here",
    "cluster_name": "shop",
    "release": RC4_RELEASE.name,
    "core_nodes": 3,
    "min_nodes": 3,
    "max_nodes": 4,
}
SCALING = Scaling(scale_out_seconds=5, scale_in_seconds=10, warm_up_seconds=5, interval_seconds=2)
BUSY_HOST_SECONDS = 45


class LocalProvider:
    """The nodes of a local cluster, as a cloud's `NodeProvider`."""

    def __init__(self, cluster: ManagedCluster) -> None:
        self._cluster = cluster
        self._workers: dict[str, tuple[Node, datetime]] = {}

    def create_node(self, spec: cloud_interface.NodeSpec) -> None:
        worker = self._cluster.create_worker()
        (container,) = worker.definition.containers
        container["environment"]["NODE_ID"] = spec.node_id
        self._workers[spec.node_id] = (worker, datetime.now(UTC))
        worker.start()

    def terminate_node(self, node: cloud_interface.Node) -> None:
        worker, _ = self._workers[node.id]
        worker.may_start.clear()
        worker.stopping.set()

    def list_nodes(self) -> list[cloud_interface.Node]:
        core = [self._describe(node.id, "core", node, None) for node in self._cluster.nodes]
        workers = [
            self._describe(name, "worker", node, created_at)
            for name, (node, created_at) in [*self._workers.items()]
            if node.address or node.may_start.is_set()
        ]
        return core + workers

    def _describe(
        self, name: str, role: Any, node: Node, created_at: datetime | None
    ) -> cloud_interface.Node:
        state = "stopping" if node.stopping.is_set() else "running" if node.address else "starting"
        return cloud_interface.Node(
            id=name, node_id=name, role=role, state=state, address=node.address, created_at=created_at
        )

    def register_target(self, node: cloud_interface.Node) -> None:
        if node.role == "worker":
            self._cluster.route_to([self._workers[node.id][0]])

    def deregister_target(self, _: cloud_interface.Node) -> None:
        self._cluster.route_to([])


class ManagedCluster(WorkerCluster):
    def route_to(self, workers: list[Node]) -> None:
        self.serving = workers
        self.readers.nodes = [*self.nodes, *workers]

    @contextmanager
    def managing(self, scaling: Scaling | None = None) -> Iterator[None]:
        """Run the manager during the block."""
        self.loop = asyncio.new_event_loop()
        threading.Thread(target=self.loop.run_forever, daemon=True).start()
        timeouts = Timeouts(poll_seconds=1, drain_seconds=2, join_seconds=240)

        async def start() -> Any:
            manager = create_manager(
                RUNTIME,
                LocalProvider(self),
                ":memory:",
                api_key=SECRETS["AETHER_API_KEY"],
                timeouts=timeouts,
                scaling=scaling,
            )
            return await manager.__aenter__()

        manager = self.run(start())
        app = create_app(manager, ApiKeys(f"{MANAGER_KEY}:test:service:ADMIN"))
        self.client = httpx.AsyncClient(
            transport=httpx.ASGITransport(app),
            base_url="http://manager/api/cloud",
            headers={"X-API-Key": MANAGER_KEY},
        )
        yield
        self.run(manager.__aexit__(None, None, None))

    def run(self, coroutine: Any) -> Any:
        return asyncio.run_coroutine_threadsafe(coroutine, self.loop).result(120)

    def ask(self, method: str, path: str, body: object = None) -> httpx.Response:
        return self.run(self.client.request(method, path, json=body))

    def change(self, path: str) -> dict[str, Any]:
        """Start an operation, and return it once it has succeeded."""
        response = self.ask("POST", path, {})
        assert response.status_code == HTTPStatus.ACCEPTED, response.text

        def read() -> dict[str, Any]:
            return self.ask("GET", f"/operations/{response.json()['id']}").json()

        self.wait_for(path, lambda: read()["state"] in {"succeeded", "failed"})
        assert read()["state"] == "succeeded", read()
        return read()

    def operate(self) -> None:
        """Add, drain, activate and remove a worker."""
        with self.managing():
            name = self.change("/nodes")["node_id"]
            (worker,) = self.serving
            assert self.responds(worker)
            self.wait_for("the load balancer uses the worker", lambda: self.readers.uses([worker]))
            log(self.ask("GET", "/nodes").text)
            log(health := self.ask("GET", "/health").text)
            assert "com.example:ping" in health
            for verb, serving in (("drain", []), ("activate", [worker]), ("terminate", [])):
                self.change(f"/nodes/{name}/{verb}")
                assert self.serving == serving
            assert not worker.address
        self.check_traffic()

    def keep_quorum(self) -> None:
        """While the leader is down, the manager must remove no other core node."""

        def terminate(node: Node) -> httpx.Response:
            return self.ask("POST", f"/nodes/{node.id}/terminate?dry_run=true", {"core": True})

        leader = self.find_leader()
        others = [node for node in self.nodes if node is not leader]
        with self.managing(), self.sparing(leader):
            assert terminate(others[0]).is_success
            with self.stopped(leader):
                for pause in (1, 9, 20):
                    time.sleep(pause)
                    assert all("cannot remove" in terminate(node).text for node in others)
            self.wait_for("the leader has returned", self.is_healthy)
        self.wait_for_load_balancer()

    def autoscale(self) -> None:
        """Only the nodes' own load may add a worker, and its end must remove that worker."""
        self.wait_for(
            "the nodes are calm",
            lambda: max(parse_utilizations(self.read_keys()).values()) < SCALING.cpu_target,
        )
        with self.managing(SCALING):
            with ExitStack() as hogs:
                for _ in range(16):
                    hogs.callback(subprocess.Popen(["nice", "-19", "sh", "-c", "while :; do :; done"]).kill)
                time.sleep(BUSY_HOST_SECONDS)
            log(self.ask("GET", "/scale").text)
            assert self.ask("GET", "/operations").json() == [], "the host's load has added a worker"
            with self.loaded():
                self.wait_for("a worker is added", lambda: self.serving)
            (worker,) = self.serving
            self.wait_for("the worker is removed", lambda: not worker.address)
        self.check_traffic()

    @contextmanager
    def loaded(self) -> Iterator[None]:
        is_loaded = threading.Event()

        def send(node: Node) -> None:
            while is_loaded.is_set():
                send_burst(node.address, node.application_port, "/ping", OPERATOR_KEY)

        is_loaded.set()
        for node in self.nodes:
            threading.Thread(target=send, args=[node], daemon=True).start()
        yield
        is_loaded.clear()


if __name__ == "__main__":
    local_cluster.main(ManagedCluster)
