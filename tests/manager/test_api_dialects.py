"""The manager identifies the nodes' API by probing, and does no harm if it does not recognize it."""

import asyncio
import json

import httpx
import pytest
from runtime_cluster import RuntimeCluster
from virtual_time import run

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, RELEASES, Release
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.aether import AetherClient, Health
from aether_infra.manager.assembly import RuntimeManager, create_manager
from aether_infra.manager.cloud_interface import NodeSpec
from aether_infra.manager.demo import API_KEY, DemoAether, DemoCloud
from aether_infra.manager.journal import Operation

SIZE = {"core_nodes": 3, "min_nodes": 4, "max_nodes": 6}
NAMES = ["node-1", "node-2", "node-3"]
SLOT_IDS = [f"node-{number}-r{number:012x}" for number in (1, 2, 3)]


class CurrentNodes(httpx.AsyncBaseTransport):
    """A cluster whose nodes run the fake of Aether 1.0.0-rc4, or the April release if `april` is set."""

    def __init__(self, prefix: str = "/api/v1") -> None:
        clock = asyncio.get_running_loop().time
        self.cloud = DemoCloud(AetherCluster(name="orders", **SIZE), clock, boot_seconds=0)
        self.cloud.create_node(NodeSpec(node_id="worker-1"))
        self.cluster = RuntimeCluster(SLOT_IDS, {API_KEY: "OPERATOR"})
        ids = [*SLOT_IDS, "worker-1"]
        self.processes = {node.address: id_ for node, id_ in zip(self.cloud.list_nodes(), ids, strict=True)}
        self.prefix = prefix
        self.april = False
        self.overrides: dict[str, int] = {}
        """Status to respond with, by the end of the URL."""

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        if self.april or request.url.port == self.cloud.cluster.ports.health:
            return await DemoAether(self.cloud).handle_async_request(request)
        process = self.processes[request.url.host]
        if process in SLOT_IDS and process not in self.cluster.state.started_at:
            raise httpx.ConnectError("refused", request=request)
        for suffix, status in self.overrides.items():
            if str(request.url).endswith(suffix):
                return httpx.Response(status, stream=httpx.ByteStream(b"not JSON"))
        path = request.url.path if self.prefix == "/api/v1" else request.url.path.replace("/api/v1", "/gone")
        status, body = self.cluster.handle(process, request.method, path, API_KEY, b"")
        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        return httpx.Response(status, stream=httpx.ByteStream(content))

    async def read_health(self, release: Release) -> Health:
        client = AetherClient(release, quorum=2, api_key=API_KEY, transport=self)
        return await client.read_health(self.cloud.list_nodes())

    def create_manager(self) -> RuntimeManager:
        """Create a manager that is configured for the April release."""
        runtime = {"provider": "demo", "region": "", "cluster_name": "orders", **SIZE}
        runtime["scaling"] = {"interval_seconds": 60}
        return create_manager(runtime, self.cloud, ":memory:", api_key=API_KEY, transport=self)


def read_health_without(dead: list[str], release: Release = RELEASES[-1]) -> Health:
    async def scenario() -> Health:
        nodes = CurrentNodes()
        del nodes.cloud.instances[next(reversed(nodes.cloud.instances))]
        for process in dead:
            nodes.cluster.state.remove(process)
        health = await nodes.read_health(release)
        assert not nodes.cluster.not_found
        return health

    return run(scenario)


def test_nodes_are_reported_by_their_slots() -> None:
    health = read_health_without(SLOT_IDS[:1])
    assert (health.serving, health.leader) == ({"node-2", "node-3"}, "node-2")
    assert health.cpu == {"node-2": 0.25, "node-3": 0.25}
    assert health.has_quorum(2)


def test_a_node_that_is_left_alone_is_live_without_a_quorum() -> None:
    health = read_health_without(SLOT_IDS[1:])
    assert health.live == {"node-1"}
    assert not health.has_quorum(2)


def test_probed_dialect_overrides_the_configured_release() -> None:
    health = read_health_without([], DEFAULT_RELEASE)
    assert (health.serving, health.leader) == ({*NAMES}, "node-1")
    assert health.cpu.keys() == health.serving


def test_failed_probe_is_not_mistaken_for_a_missing_route() -> None:
    async def scenario() -> None:
        nodes = CurrentNodes(prefix="/api/v2")
        nodes.overrides["/api/v1/whoami"] = 503
        health = await nodes.read_health(DEFAULT_RELEASE)
        assert (health.ready, health.unrecognized) == (set(), set())

    run(scenario)


def test_dialect_is_probed_again_when_the_tag_moves() -> None:
    async def scenario() -> None:
        nodes = CurrentNodes()
        nodes.april = True
        async with nodes.create_manager() as manager:
            await asyncio.sleep(100)
            assert (await manager.observer.observe()).health.supports_draining
            nodes.april = False
            await asyncio.sleep(600)
            health = (await manager.observer.observe()).health
            assert (health.serving, health.supports_draining) == ({*NAMES, "worker-1"}, False)
            assert manager.journal.latest() == []

    run(scenario)


def test_core_node_is_only_deregistered_where_a_drain_would_stop_it() -> None:
    async def scenario() -> None:
        nodes = CurrentNodes()
        async with nodes.create_manager() as manager:
            request = Operation(id="", kind="drain", machine_id="node-3", options={"core": True})
            await manager.operations.submit(request)
            await asyncio.sleep(60)
            assert [operation.state for operation in manager.journal.latest()] == ["succeeded"]
        assert [each.node_id for each in nodes.cloud.instances.values() if not each.registered] == ["node-3"]
        assert not nodes.cluster.not_found

    run(scenario)


@pytest.mark.parametrize(
    ("prefix", "missing", "reason"),
    [
        ("/api/v2", "", "API of node-1, node-2, node-3 is not recognized"),
        ("/api/v1", "/health/ready", "API of node-1, node-2, node-3 is not recognized"),
        ("/api/v1", f"/nodes/status/{SLOT_IDS[1]}", "API of node-2 is not recognized"),
        ("/api/v1", "/health/live", "keeps 1 worker"),
        ("/api/v1", "/metrics", "keeps 1 worker"),
        ("/api/v1", "/nodes/lifecycle", "keeps 1 worker"),
    ],
)
def test_no_node_is_replaced_because_a_route_is_missing(prefix: str, missing: str, reason: str) -> None:
    async def scenario() -> None:
        nodes = CurrentNodes(prefix=prefix)
        nodes.overrides = {missing: 404} if missing else {}
        before = nodes.cloud.list_nodes()
        async with nodes.create_manager() as manager:
            await asyncio.sleep(600)
            assert manager.journal.latest() == []
            assert reason in manager.controller.reason
        assert nodes.cloud.list_nodes() == before

    run(scenario)


@pytest.mark.further
def test_worker_without_a_health_check_is_replaced_if_its_supervisor_is_silent() -> None:
    async def scenario() -> None:
        nodes = CurrentNodes()
        nodes.overrides["/health/live"] = 404
        *_, worker = nodes.cloud.instances.values()
        worker.dies_at = worker.starts_at  # Only its management API still responds.
        async with nodes.create_manager() as manager:
            await asyncio.sleep(400)
            first = manager.journal.latest()[-1]
            assert (first.kind, first.node_id) == ("terminate", "worker-1")

    run(scenario)
