"""Runs the manager against real Aether nodes, and compares the demo's fake nodes with them.

Set `AETHER_NODE_JAR` to aether-node.jar, and `AETHER_NODE_JAVA` to a `java` executable that can run it. Then run
pytest with `-m real`.
"""

import asyncio
import os
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import httpx
import pytest
from real_nodes import OPERATOR_KEY, LoopbackTransport, RealNodes, runtime

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.assembly import RuntimeManager, create_manager
from aether_infra.manager.cloud_interface import NodeSpec
from aether_infra.manager.controller import Scaling
from aether_infra.manager.demo import API_KEY, DemoAether, DemoCloud
from aether_infra.manager.journal import Operation
from aether_infra.manager.operations import RejectedError, Timeouts

JAR = os.environ.get("AETHER_NODE_JAR", "")
pytestmark = [
    pytest.mark.real,
    pytest.mark.skipif(not JAR, reason="AETHER_NODE_JAR is not set: no real nodes"),
]
CLUSTER = AetherCluster(name="real", core_nodes=3, min_nodes=3, max_nodes=5)
TIMEOUTS = Timeouts(poll_seconds=1, drain_seconds=2, join_seconds=240)


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[RealNodes]:
    nodes = RealNodes(CLUSTER, JAR, tmp_path)
    try:
        nodes.start_core_nodes()
        yield nodes
    finally:
        nodes.close()


def manage(nodes: RealNodes, transport: LoopbackTransport | None = None, **settings: Any) -> RuntimeManager:
    return create_manager(
        runtime(CLUSTER),
        nodes,
        ":memory:",
        api_key=OPERATOR_KEY,
        transport=transport or LoopbackTransport(nodes),
        timeouts=TIMEOUTS,
        **settings,
    )


async def finish(manager: RuntimeManager, operation: Operation) -> Operation:
    while not (found := manager.journal.operation(operation.id)) or not found.finished:
        await asyncio.sleep(1)
    return found


async def wait_until(reached: Callable[[], bool], seconds: float) -> None:
    async with asyncio.timeout(seconds):
        while not reached():
            await asyncio.sleep(1)


def test_adds_drains_and_removes_a_worker(nodes: RealNodes) -> None:
    async def scenario() -> None:
        async with manage(nodes) as manager:
            submit = manager.operations.submit
            created = await finish(manager, await submit(Operation(id="", kind="create")))
            assert created.state == "succeeded", created.error
            [worker] = [instance for instance in nodes.instances.values() if instance.role == "worker"]
            assert worker.registered
            for kind, registered in (("drain", False), ("activate", True), ("terminate", False)):
                request = Operation(id="", kind=kind, machine_id=created.node_id)  # type: ignore[arg-type]
                done = await finish(manager, await submit(request))
                assert (done.state, worker.registered) == ("succeeded", registered), done.error
            assert len(nodes.list_nodes()) == 3

    asyncio.run(scenario())


@pytest.mark.parametrize("killed", ["leader", "follower"])
def test_never_breaks_the_quorum(nodes: RealNodes, killed: str) -> None:
    async def scenario() -> None:
        async with manage(nodes) as manager:
            leader = (await manager.observer.observe()).health.leader
            followers = [node_id for node_id in CLUSTER.node_ids if node_id != leader]
            victim = leader if killed == "leader" else followers.pop()
            allowed = Operation(id="", kind="terminate", machine_id=followers[0], options={"core": True})
            assert (await manager.operations.submit(allowed, dry_run=True)).node_id == followers[0]
            nodes.kill(victim)
            killed_at = time.monotonic()
            for seconds in (1, 10, 40):
                await asyncio.sleep(max(0, killed_at + seconds - time.monotonic()))
                for node_id in set(CLUSTER.node_ids) - {victim}:
                    request = Operation(id="", kind="terminate", machine_id=node_id, options={"core": True})
                    with pytest.raises(RejectedError, match="cannot remove"):
                        await manager.operations.submit(request)
            assert [instance.process.poll() for instance in nodes.instances.values()].count(None) == 2

    asyncio.run(scenario())


def test_drained_core_node_can_be_activated(nodes: RealNodes) -> None:
    async def scenario() -> None:
        async with manage(nodes) as manager:
            for kind, state in (("drain", "DECOMMISSIONED"), ("activate", "ON_DUTY")):
                request = Operation(id="", kind=kind, machine_id="node-3", options={"core": True})  # type: ignore[arg-type]
                done = await finish(manager, await manager.operations.submit(request))
                assert done.state == "succeeded", done.error
                await asyncio.sleep(2)
                assert (await manager.observer.observe()).health.lifecycle["node-3"] == state

    asyncio.run(scenario())


def test_scales_with_the_load_and_replaces_a_dead_worker(nodes: RealNodes) -> None:
    scaling = Scaling(
        cpu_target=0.5,
        scale_out_seconds=5,
        scale_in_seconds=10,
        warm_up_seconds=5,
        unhealthy_seconds=15,
        interval_seconds=2,
    )

    def workers() -> set[str]:
        return {node.node_id for node in nodes.list_nodes() if node.role == "worker"}

    def serving() -> set[str]:
        latest = manager.observer.latest
        return workers() & latest.health.serving if latest else set()

    async def scenario() -> None:
        async with manager:
            await asyncio.sleep(10)
            assert not workers(), manager.controller.reason
            transport.cpu_percent = 100
            await wait_until(lambda: len(serving()) == 2 and not manager.journal.unfinished(), 400)
            dead = min(serving())
            nodes.kill(dead)
            await wait_until(lambda: dead not in workers() and len(serving()) == 2, 400)
            transport.cpu_percent = 1
            await wait_until(lambda: not workers(), 600)

    transport = LoopbackTransport(nodes)
    manager = manage(nodes, transport, scaling=scaling)
    asyncio.run(scenario())


def test_replaces_a_forwarding_worker_without_losing_the_quorum(nodes: RealNodes) -> None:
    def is_replaced() -> bool:
        workers = [nodes.instances[node.id] for node in nodes.list_nodes() if node.role == "worker"]
        return [(each.is_forwarding, each.registered) for each in workers] == [(False, True)]

    async def scenario() -> None:
        nodes.add_forwarding_worker("worker-old")
        async with asyncio.timeout(600), manage(nodes, scaling=Scaling(interval_seconds=2)) as manager:
            leader = (await manager.observer.observe()).health.leader
            while not is_replaced():
                health = (await manager.observer.observe()).health
                assert (health.ready, health.leader) == ({*CLUSTER.node_ids}, leader)
                await asyncio.sleep(1)

    asyncio.run(scenario())


# Comparison with the fake


def shape(value: Any) -> Any:
    """A response with its numbers masked."""
    if isinstance(value, dict):
        return {key: shape(item) for key, item in value.items() if key not in {"detail", "updatedAt"}}
    if isinstance(value, list):
        return sorted(map(shape, value), key=str)
    return value if isinstance(value, str | bool) else "number"


REQUESTS = [
    ("GET", "/health/live"),
    ("GET", "/health/ready"),
    ("GET", "/api/status"),
    ("GET", "/api/metrics"),
    ("GET", "/api/nodes/lifecycle"),
    ("GET", "/api/node/routes"),
    ("GET", "/api/v1/whoami"),
    ("GET", "/api/nothing"),
    ("POST", "/api/node/drain/nobody"),
    ("POST", "/api/node/activate/node-3"),
]


async def query(
    transport: httpx.AsyncBaseTransport, address: str, key: str, request: tuple[str, str]
) -> tuple[int, Any]:
    """The status and shape of a response. The status is 0 if the node refuses the connection."""
    async with httpx.AsyncClient(
        transport=transport, headers={"X-API-Key": key} if key else {}, timeout=20
    ) as client:
        try:
            response = await client.request(request[0], f"http://{address}:8080{request[1]}")
        except httpx.ConnectError:
            return 0, ""
        try:
            return response.status_code, shape(response.json())
        except ValueError:
            return response.status_code, response.text


async def find_differences(nodes: RealNodes, fake: DemoAether) -> list[str]:
    """Send every request to every node with a valid key, no key and an invalid key."""
    differences = []
    for node in nodes.list_nodes():
        [twin] = [each for each in fake.cloud.list_nodes() if each.node_id == node.node_id]
        # Workers differ in what they know about the cluster, and the manager only checks their liveness.
        for request in REQUESTS if node.role == "core" else REQUESTS[:1]:
            for real_key, fake_key in ((OPERATOR_KEY, API_KEY), ("", ""), ("wrong", "wrong")):
                real = await query(LoopbackTransport(nodes), node.address, real_key, request)
                ours = await query(fake, twin.address, fake_key, request)
                if ours != real:
                    differences.append(f"{node.node_id} {request} {real_key}\n  real {real}\n  fake {ours}")
    return differences


def make_twin(nodes: RealNodes, leader: str) -> DemoAether:
    """A fake cluster with the same nodes and the same leader."""
    cloud = DemoCloud(CLUSTER, boot_seconds=0)
    for node in nodes.list_nodes():
        if node.role == "worker":
            cloud.create_node(NodeSpec(node_id=node.node_id))
    fake = DemoAether(cloud)
    fake._leader = leader  # noqa: SLF001 - elections are not compared
    return fake


def test_fake_responds_like_real_nodes(nodes: RealNodes) -> None:
    """Compares a healthy cluster, and one whose leader has just died."""

    async def scenario() -> None:
        async with manage(nodes) as manager:
            await finish(manager, await manager.operations.submit(Operation(id="", kind="create")))
            leader = (await manager.observer.observe()).health.leader
        fake = make_twin(nodes, leader)
        # The nodes' metrics reach the followers some seconds after the leader.
        deadline = time.monotonic() + 60
        while (differences := await find_differences(nodes, fake)) and time.monotonic() < deadline:
            await asyncio.sleep(2)
        assert not differences, "\n".join(differences)
        nodes.kill(leader)
        next(
            each for each in fake.cloud.instances.values() if each.node_id == leader
        ).dies_at = fake.cloud.clock()
        assert await find_differences(nodes, fake) == []

    asyncio.run(scenario())
