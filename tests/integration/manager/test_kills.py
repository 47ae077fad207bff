"""Killing the manager with SIGKILL loses no operation and leaks no instance."""

import asyncio
import multiprocessing
import random
import time
from contextlib import suppress
from multiprocessing.managers import BaseManager
from pathlib import Path
from typing import Any

import httpx
import pytest
from servers import TIMEOUT_SECONDS, reserve_port, wait_for

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.assembly import create_manager
from aether_infra.manager.controller import Scaling
from aether_infra.manager.demo import API_KEY, DemoAether, DemoCloud
from aether_infra.manager.http_api import ApiKeys
from aether_infra.manager.operations import Timeouts
from aether_infra.manager.server import run_server

KILLS = 30
KEY = "0123456789abcdef"
CLUSTER = AetherCluster(name="orders", core_nodes=3, min_nodes=3, max_nodes=9)
RUNTIME = {
    "provider": "demo",
    "region": "here",
    "cluster_name": "orders",
    "core_nodes": 3,
    "min_nodes": 3,
    "max_nodes": 9,
}


class Nodes:
    """A cloud and its nodes, in a process that survives the manager."""

    def __init__(self) -> None:
        self.cloud = DemoCloud(CLUSTER, boot_seconds=0.3, stop_seconds=0.3)
        self._aether = DemoAether(self.cloud, lambda now: 2 + 2 * (int(now) // 5 % 2))

    def call(self, method: str, *arguments: Any) -> Any:
        return getattr(self.cloud, method)(*arguments)

    def request(self, method: str, url: str, headers: dict[str, str]) -> tuple[int, bytes]:
        """Return a node's response. The status is 0 if it refuses the connection."""

        async def send() -> tuple[int, bytes]:
            try:
                response = await self._aether.handle_async_request(
                    httpx.Request(method, url, headers=headers)
                )
            except httpx.ConnectError:
                return 0, b""
            return response.status_code, await response.aread()

        return asyncio.run(send())


class Server(BaseManager):
    """Serves the nodes to other processes."""


Server.register("nodes", callable=Nodes, exposed=["call", "request"])


class RemoteCloud:
    def __init__(self, nodes: Any) -> None:
        self._nodes = nodes

    def __getattr__(self, method: str) -> Any:
        return lambda *arguments: self._nodes.call(method, *arguments)


class RemoteAether(httpx.AsyncBaseTransport):
    def __init__(self, nodes: Any) -> None:
        self._nodes = nodes

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        status, body = self._nodes.request(request.method, str(request.url), dict(request.headers))
        if status:
            return httpx.Response(status, stream=httpx.ByteStream(body))
        raise httpx.ConnectError("refused", request=request)


def manage(nodes: Any, journal: Path, port: int) -> None:
    """Run a manager until it is killed."""
    scaling = Scaling(
        scale_out_seconds=0, scale_in_seconds=1, unhealthy_seconds=5, failure_seconds=1, interval_seconds=0.3
    )
    timeouts = Timeouts(poll_seconds=0.1, drain_seconds=0.2, join_seconds=30)
    transport = RemoteAether(nodes)
    manager = create_manager(
        RUNTIME,
        RemoteCloud(nodes),
        journal,
        api_key=API_KEY,
        transport=transport,
        timeouts=timeouts,
        scaling=scaling,
    )
    asyncio.run(run_server(manager, ApiKeys(f"{KEY}:test::ADMIN"), f"127.0.0.1:{port}"))


@pytest.mark.timeout(900)
def test_survives_30_kills(tmp_path: Path) -> None:
    context, rng = multiprocessing.get_context("fork"), random.Random(1)  # noqa: S311 - reproducible
    port = reserve_port()
    client = httpx.Client(
        base_url=f"http://127.0.0.1:{port}/api/cloud", headers={"X-API-Key": KEY}, timeout=TIMEOUT_SECONDS
    )

    def send(method: str, path: str, **arguments: Any) -> httpx.Response | None:
        """Send a request; None if the manager was killed in the meantime."""
        with suppress(httpx.TransportError):
            return client.request(method, path, **arguments)
        return None

    with Server(ctx=context) as server, client:
        nodes = server.nodes()  # type: ignore[attr-defined]
        accepted: dict[str, str] = {}
        for kill in range(KILLS + 1):
            manager = context.Process(target=manage, args=(nodes, tmp_path / "journal.db", port), daemon=True)
            manager.start()
            wait_for(lambda: send("GET", "/nodes"), "the manager")
            if kill == KILLS:
                break
            deadline = time.monotonic() + rng.uniform(0.05, 0.8)
            for number in range(3):
                key = f"{kill}-{number}"
                response = send("POST", "/nodes", json={}, headers={"Idempotency-Key": key})
                if response and response.status_code == 202:
                    accepted[key] = response.json()["id"]
                    again = send("POST", "/nodes", json={}, headers={"Idempotency-Key": key})
                    assert again is None or again.json()["id"] == accepted[key]
            time.sleep(max(0, deadline - time.monotonic()))
            manager.kill()
            manager.join()

        assert len(accepted) >= KILLS / 10, "hardly any request was accepted"
        assert client.put("/scale", json={"workers": 2}).is_success
        settled, deadline = 0, time.monotonic() + TIMEOUT_SECONDS
        while settled < 10:
            assert time.monotonic() < deadline, "the cluster does not settle"
            operations = client.get("/operations?limit=1000").json()
            workers = [node for node in nodes.call("list_nodes") if node.role == "worker"]
            done = all(each["state"] in {"succeeded", "failed"} for each in operations)
            settled = settled + 1 if done and len(workers) == 2 else 0
            time.sleep(0.3)
        assert set(accepted.values()) <= {each["id"] for each in operations}
        listed = {node["node_id"]: node["status"] for node in client.get("/nodes").json()["nodes"]}
        assert [listed[node.node_id] for node in workers] == ["serving", "serving"]
        manager.terminate()
        manager.join(TIMEOUT_SECONDS)
