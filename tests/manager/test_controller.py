"""Scaling decisions and the control loop."""

import asyncio
from random import Random
from typing import Any

import pytest
from attrs import evolve
from demo_cluster import DemoCluster, create_demo_cluster
from hypothesis import given
from hypothesis import strategies as st
from virtual_time import run

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.aether import Health
from aether_infra.manager.cloud_interface import Node
from aether_infra.manager.cluster_load import Load
from aether_infra.manager.controller import ClusterSnapshot, Scaling, decide
from aether_infra.manager.health_port import SupervisorState
from aether_infra.manager.journal import Operation, Scale
from aether_infra.manager.observer import Observation

CLUSTER = AetherCluster(name="orders", core_nodes=3, min_nodes=4, max_nodes=10)
CORE = [Node(id=f"c{n}", node_id=f"node-{n}", role="core", state="running") for n in (1, 2, 3)]


def worker(number: int, **values: Any) -> Node:
    return Node(
        **{"id": f"w{number}", "node_id": f"worker-{number}", "role": "worker", "state": "running"} | values
    )


def snapshot(
    *workers: Node, desired: int | None = None, cpu: float = 0.5, unreachable: int = 0, **values: Any
) -> ClusterSnapshot:
    """Three core nodes and some workers. The last `unreachable` nodes do not respond."""
    nodes = (*CORE, *workers)
    live = frozenset(node.node_id for node in nodes[: len(nodes) - unreachable])
    ready = frozenset(node.node_id for node in CORE) & live
    supervisors = dict.fromkeys(live, SupervisorState(is_serving=True, cpu=cpu))
    health = Health(ready=ready, live=live, listed=ready, leader="node-1", supervisors=supervisors)
    scale = Scale(workers=len(workers) if desired is None else desired)
    load = Load(average=cpu, lower_bound=cpu * len(live), upper_bound=cpu * len(live), core_nodes=len(CORE))
    return ClusterSnapshot(
        **{"observation": Observation(nodes=nodes, health=health), "scale": scale, "load": load} | values
    )


@pytest.mark.parametrize(
    ("now", "create", "terminated", "desired", "reason"),
    [
        (snapshot(worker(1)), 0, None, 1, "The average load is 50% (target 60%), so the cluster keeps 1 worker."),
        (snapshot(worker(1), cpu=0.9), 2, None, 3, "The average load is 90% (target 60%), so the cluster needs 3"),
        (snapshot(worker(1), cpu=0.9, seconds_since_scale_out=9.0), 0, None, 1, "cooldown has not expired"),
        (snapshot(worker(1), worker(2), cpu=0.1), 0, None, 2, "the cluster keeps 2 workers"),
        (snapshot(worker(1), worker(2), cpu=0.1, surplus_seconds=900.0), 0, "w2", 1, "needs only 1 worker"),
        (snapshot(worker(1), cpu=0.1, surplus_seconds=900.0), 0, None, 1, "keeps 1 worker"),
        (snapshot(worker(1), desired=3), 2, None, 3, "2 workers missing."),
        (snapshot(worker(1), desired=3, seconds_since_launch_failure=100.0), 0, None, 3, "retrying in 200 s"),
        (snapshot(worker(1, outdated=True)), 0, "w1", 1, "the worker settings have changed"),
        (snapshot(worker(1, outdated=True), desired=2, seconds_since_launch_failure=9.0), 0, None, 2, "launch failed"),
        (snapshot(worker(1), unfinished=[Operation(id="a", kind="create", node_id="new")]), 0, None, 1, "keeps 1"),
        (snapshot(desired=0), 1, None, 1, "The cluster must have 1 to 7 workers."),
        (snapshot(worker(1), scale=Scale(workers=0, automatic=False)), 0, "w1", 0, "set manually to 0."),
        (snapshot(worker(1), scale=Scale(workers=0, automatic=False), retired={"w1"}), 0, "w1", 0, "no longer"),
        (snapshot(worker(1), worker(2), unreachable=1, unhealthy_seconds={"w2": 299.0}), 0, None, 2, "keeps 2 workers"),
        (snapshot(worker(1), worker(2), unreachable=1, unhealthy_seconds={"w2": 300.0}), 0, "w2", 2, "for 300 s"),
        (snapshot(worker(1), worker(2, interrupted=True)), 0, "w2", 2, "spot instance is being reclaimed"),
        (snapshot(worker(1), worker(2, node_id="worker-1")), 0, "w2", 2, "another instance has the same node id"),
        (snapshot(worker(1), worker(2), desired=2, retired={"w1"}), 1, None, 2, "1 worker missing."),
        (snapshot(worker(1), unreachable=3), 0, None, 1, "the core nodes have no quorum"),
        (snapshot(*map(worker, range(5)), unreachable=5), 0, None, 5, "5 of 8 nodes are unreachable"),
    ],
)  # fmt: skip
def test_decision(
    now: ClusterSnapshot, create: int, terminated: str | None, desired: int, reason: str
) -> None:
    decision = decide(CLUSTER, Scaling(), now)
    assert reason in decision.reason
    found = decision.terminate and decision.terminate.id
    assert (decision.create, found, decision.scale.workers) == (create, terminated, desired)


@given(
    workers=st.integers(0, 12),
    desired=st.integers(0, 12),
    cpu=st.floats(0, 1),
    unreachable=st.integers(0, 12),
    seconds=st.floats(0, 2000),
    creating=st.integers(0, 3),
    leaving=st.integers(0, 3),
)
def test_decisions_respect_the_limits_and_never_touch_core_nodes(
    workers: int, desired: int, cpu: float, unreachable: int, seconds: float, creating: int, leaving: int
) -> None:
    instances = [worker(number) for number in range(workers)]
    unfinished = [Operation(id=f"a{n}", kind="create", node_id=f"new-{n}") for n in range(creating)]
    unfinished += [
        Operation(id=f"b{n}", kind="terminate", machine_id=node.id)
        for n, node in enumerate(instances[:leaving])
    ]
    now = snapshot(
        *instances, desired=desired, cpu=cpu, unreachable=min(unreachable, workers), unfinished=unfinished
    )
    now = evolve(
        now,
        unhealthy_seconds=dict.fromkeys(
            [node.id for node in instances[workers - min(unreachable, workers) :]], seconds
        ),
        surplus_seconds=seconds,
        seconds_since_scale_out=seconds,
    )
    decision = decide(CLUSTER, Scaling(), now)
    staying = workers - min(leaving, workers) + creating
    assert decision.create == 0 or staying + decision.create <= CLUSTER.max_workers
    if decision.terminate:
        assert decision.terminate.role == "worker"
        assert leaving == 0 or workers == 0, "workers leave one at a time"
        serving = decision.terminate.node_id in now.observation.health.serving
        assert not serving or staying > CLUSTER.min_workers


def test_workers_scale_with_the_load() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster(scaling={"scale_in_seconds": 60.0, "interval_seconds": 20.0})
        async with demo.manager:
            for demand, workers in ((1.0, 0), (3.0, 2), (9.0, 5), (2.0, 1), (1.0, 0)):
                demo.aether.demand = lambda _, demand=demand: demand
                await asyncio.sleep(900)
                assert len(demo.workers) == workers, demo.manager.controller.reason
                assert all(instance.registered for instance in demo.workers)

    run(scenario)


def test_dead_worker_is_replaced() -> None:
    async def scenario() -> None:
        demo: DemoCluster = create_demo_cluster(min_nodes=5, scaling={})
        async with demo.manager:
            await asyncio.sleep(600)
            before = {instance.id for instance in demo.workers}
            demo.kill(demo.workers[0].node_id)
            await asyncio.sleep(600)
            after = {instance.id for instance in demo.workers}
            assert (len(before), len(after), len(before & after)) == (2, 2, 1)

    run(scenario)


def test_incomplete_listings_do_not_replace_workers() -> None:
    async def scenario() -> None:
        demo, rng = create_demo_cluster(min_nodes=8, max_nodes=8, scaling={}), Random(1)  # noqa: S311 - reproducible
        async with demo.manager:
            await asyncio.sleep(300)
            before, list_nodes = demo.workers, demo.cloud.list_nodes
            demo.cloud.list_nodes = lambda: [node for node in list_nodes() if rng.random() < 0.6]  # type: ignore[method-assign]
            await asyncio.sleep(1200)
            assert len(before) == 5
            assert demo.workers == before

    run(scenario)


@pytest.mark.parametrize("scaling", [{}, None], ids=["scaling", "requests only"])
def test_busy_core_nodes_get_advice_if_the_cluster_has_no_workers(scaling: dict[str, Any] | None) -> None:
    async def scenario() -> None:
        cluster = create_demo_cluster(scaling=scaling, max_nodes=3)
        async with cluster.manager as manager:
            await asyncio.sleep(30)
            assert "saturated" not in manager.controller.reason
            cluster.aether.demand = lambda _: 2.7
            await asyncio.sleep(600)
            assert "they use 90% of their CPU. To add capacity, set worker_mode" in manager.controller.reason
            assert not cluster.workers

    run(scenario)
