"""The manager scales and repairs standalone workers. It has no cooldowns here, so they hide no wrong decision."""

import asyncio
from math import inf
from typing import Any

import pytest
from standalone_cluster import StandaloneCluster, create_standalone_cluster
from virtual_time import run

from aether_infra.cluster.api_keys import Permission
from aether_infra.manager.cloud_interface import NodeSpec
from aether_infra.manager.demo import APPLICATION, Instance
from aether_infra.manager.http_api import Caller, get_node
from aether_infra.manager.http_api import describe as describe_cluster

FAILED = "failed 0;;;it cannot start org.example:demo"


def set_report(cluster: StandaloneCluster, worker: Instance, report: str) -> None:
    serving = "" if report.startswith("serving") else None
    cluster.aether.files[worker.address] = {f"/{worker.node_id}.txt": f"- {report}", "/serving": serving}


async def describe(cluster: StandaloneCluster, worker: Instance, *fields: str) -> list[Any]:
    found = await get_node(cluster.manager, Caller("test", Permission.VIEWER), worker.id)
    return [found[name] for name in fields]


@pytest.mark.further
def test_load_adds_only_the_needed_workers_and_idleness_drains_them() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster()
        async with cluster.manager:
            await cluster.load(1, 200)
            assert cluster.created == 0
            await cluster.load(4.7, 700)
            assert [each.registered for each in cluster.workers] == [True] * 5
            workers = cluster.workers
            await cluster.load(3.5, 400)
            assert len(cluster.workers) == 3
            registered_at = {}
            for _ in range(500):
                registered_at |= {each.id: cluster.cloud.clock() for each in workers if each.registered}
                await cluster.load(1, 1)
        assert (cluster.created, cluster.workers, len(registered_at)) == (5, [], 3)
        assert all(cluster.cloud.instances[id_].dies_at - at >= 30 for id_, at in registered_at.items())

    run(scenario)


@pytest.mark.parametrize("fault", ["all management ports", "one health port", "one value"])
def test_failed_observations_do_not_stop_scaling_out(fault: str) -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(cpu_target=0.8)
        address = cluster.core("node-2").address
        if fault == "all management ports":
            cluster.aether.unreachable.add("*")
        elif fault == "one health port":
            cluster.aether.closed.add(address)
        else:
            cluster.aether.files[address] = {"/metrics.txt": None}
        async with cluster.manager:
            await cluster.load(3.8, 600)
        assert [each.registered for each in cluster.workers] == [True, True]

    run(scenario)


def test_a_restarted_core_node_warms_up_again() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(cpu_target=0.3)
        async with cluster.manager:
            await cluster.load(0.3, 200)
            cluster.core("node-3").joins_at = cluster.cloud.clock() + 60
            await asyncio.sleep(300)
        assert cluster.created == 0

    run(scenario)


@pytest.mark.further
def test_workers_stay_while_they_are_behind_or_unobserved() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster()
        async with cluster.manager as manager:
            await cluster.load(2.9, 300)
            behind, unobserved = cluster.workers
            set_report(cluster, behind, f"serving 1;{APPLICATION};behind;")
            cluster.aether.closed.add(unobserved.address)
            await asyncio.sleep(400)
            fields = "status", "applications", "problems", "cpu", "cpu_is_host_load"
            assert await describe(cluster, behind, *fields) == [
                "serving",
                [APPLICATION],
                ["behind"],
                0.58,
                False,
            ]
            assert await describe(cluster, unobserved, "status") == ["unknown"]
            cluster.aether.closed.add("*")
            await asyncio.sleep(400)
            assert "cannot reach port 8071 of any node" in manager.controller.reason
        assert (cluster.created, behind.registered, unobserved.registered) == (2, True, True)

    run(scenario)


def test_an_outage_of_the_core_nodes_replaces_no_worker() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(min_nodes=5)
        core = list(cluster.cloud.instances.values())
        async with cluster.manager:
            await asyncio.sleep(60)
            serving, restarted = cluster.workers
            for node in core:
                node.starts_at = cluster.cloud.clock() + 450
                node.joins_at = node.starts_at + 50
            restarted.joins_at = cluster.cloud.clock() + 600  # It waits for the record.
            await asyncio.sleep(400)
            assert await describe(cluster, serving, "status") == ["serving"]
            await asyncio.sleep(300)
        assert cluster.workers == [serving, restarted]

    run(scenario)


def cut_off(cluster: StandaloneCluster) -> None:
    addresses = {each.address for each in cluster.workers}
    cluster.aether.closed |= addresses
    cluster.aether.unreachable |= addresses


@pytest.mark.further
@pytest.mark.parametrize(("workers", "busy_nodes"), [(4, 9), (9, 1)], ids=["saturated", "idle at max_nodes"])
def test_workers_are_replaced_even_if_all_are_dead(workers: int, busy_nodes: int) -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(min_nodes=3 + workers)
        async with cluster.manager:
            await cluster.load(1, 90)
            dead = {each.id for each in cluster.workers}
            cut_off(cluster)
            await cluster.load(busy_nodes, 250)
            assert {each.id for each in cluster.workers} == dead
            await asyncio.sleep(2000)
        assert not dead & {each.id for each in cluster.workers}
        assert sum(each.registered for each in cluster.workers) >= workers

    run(scenario)


def test_a_manager_that_can_reach_no_worker_terminates_only_one() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(min_nodes=7)
        async with cluster.manager:
            await cluster.load(1, 90)
            serving = cluster.workers
            for _ in range(3000):
                cut_off(cluster)
                await asyncio.sleep(1)
        assert sum(each.registered and each.dies_at == inf for each in serving) == 3

    run(scenario)


@pytest.mark.further
def test_a_failed_worker_is_replaced_but_its_successors_only_slowly() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(min_nodes=4)
        async with cluster.manager as manager:
            await asyncio.sleep(60)
            for _ in range(1500):
                for worker in cluster.workers:
                    set_report(cluster, worker, FAILED)
                await asyncio.sleep(1)
            assert cluster.created == 3
            assert not worker.registered
            reason = "it cannot start org.example:demo"
            assert await describe(cluster, worker, "status", "reason") == ["failed", reason]
            [failed] = [each for each in manager.journal.latest(10) if each.state == "failed"]
            assert failed.error.endswith(f"within 900 s: {reason}")

    run(scenario)


def create_upgraded_cluster(**scaling: float) -> StandaloneCluster:
    cluster = create_standalone_cluster(min_nodes=6, **scaling)
    for name in "abc":
        cluster.cloud.add_forwarding_worker(f"worker-{name}")
    return cluster


def count_serving(cluster: StandaloneCluster) -> int:
    return sum(each.registered and each.dies_at == inf for each in cluster.workers)


def test_forwarding_workers_are_replaced_once_and_one_at_a_time() -> None:
    async def scenario() -> None:
        cluster = create_upgraded_cluster()
        core = [each for each in cluster.cloud.instances.values() if each.role == "core"]
        cluster.cloud.boot_seconds = 80  # The last worker waits for longer than an unhealthy one may.
        async with cluster.manager:
            for _ in range(160):
                await asyncio.sleep(5)
                assert count_serving(cluster) >= 2
                assert all((each.dies_at, each.lifecycle) == (inf, "ON_DUTY") for each in core)
            assert [await describe(cluster, each, "standalone") for each in cluster.workers] == [[True]] * 3
        assert (cluster.created, count_serving(cluster)) == (6, 3)

    run(scenario)


def test_forwarding_workers_stay_while_the_core_nodes_have_no_quorum() -> None:
    async def scenario() -> None:
        cluster = create_upgraded_cluster()
        for name in ("node-2", "node-3"):
            cluster.core(name).starts_at = cluster.core(name).joins_at = cluster.cloud.clock() + 400
        async with cluster.manager:
            await asyncio.sleep(390)
            assert (cluster.created, count_serving(cluster)) == (3, 3)
            await asyncio.sleep(400)
        assert cluster.cloud.forwarding.isdisjoint(each.node_id for each in cluster.workers)

    run(scenario)


def test_a_forwarding_worker_that_cannot_be_observed_does_not_block_the_upgrade() -> None:
    async def scenario() -> None:
        cluster = create_upgraded_cluster()
        *_, cut_off_worker = cluster.workers
        cut_off_worker.partitioned = True
        cluster.aether.closed.add(cut_off_worker.address)
        async with cluster.manager:
            await asyncio.sleep(500)
        assert cluster.cloud.forwarding.isdisjoint(each.node_id for each in cluster.workers)
        assert (cluster.created, count_serving(cluster)) == (6, 3)

    run(scenario)


def test_the_last_workers_leave_when_max_nodes_allows_none() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster(max_nodes=3)
        cluster.cloud.create_node(NodeSpec(node_id="worker-a"))
        cluster.aether.closed.add("*")
        async with cluster.manager as manager:
            await asyncio.sleep(200)
            assert manager.controller.reason.startswith("All of max_nodes are core nodes, so")
            found = await describe_cluster(manager, Caller("test", Permission.VIEWER))
        assert (cluster.created, cluster.workers, found["worker_mode"]) == (1, [], "standalone")

    run(scenario)


def test_saturation_advice_names_max_nodes() -> None:
    async def scenario() -> None:
        cluster = create_standalone_cluster()
        async with cluster.manager as manager:
            await cluster.load(3, 10)
            assert "100% of their CPU. To add capacity, raise max_nodes" in manager.controller.reason

    run(scenario)


def test_the_load_of_a_forwarding_worker_is_marked_as_its_hosts() -> None:
    async def scenario() -> None:
        cluster = create_upgraded_cluster()
        *_, last = cluster.workers
        async with cluster.manager:
            fields = "status", "standalone", "cpu_is_host_load"
            await asyncio.sleep(5)
            assert await describe(cluster, last, *fields) == ["serving", False, True]

    run(scenario)
