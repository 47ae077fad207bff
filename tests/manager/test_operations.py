"""The effects of operations on a cluster, and the requests that are rejected."""

import asyncio
from pathlib import Path
from typing import Any
from unittest.mock import patch

import pytest
from attrs import evolve
from demo_cluster import DemoCluster, create_demo_cluster
from virtual_time import run

from aether_infra.cluster.api_keys import Permission
from aether_infra.manager.cloud_interface import CloudError, NoCapacityError, Node, NodeSpec
from aether_infra.manager.demo import DemoCloud
from aether_infra.manager.http_api import Caller, get_node
from aether_infra.manager.journal import Operation
from aether_infra.manager.operations import REFRESH_SECONDS, NotFoundError, RejectedError


def request(kind: Any, node: str = "", **options: Any) -> Operation:
    return Operation(id="", kind=kind, machine_id=node, options=options, actor="test")


async def create_worker(demo: DemoCluster) -> str:
    operation = await demo.finish(await demo.manager.operations.submit(request("create")))
    assert operation.state == "succeeded", operation.error
    return operation.node_id


def test_worker_joins_then_serves_then_leaves_without_losing_requests() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            node_id = await create_worker(demo)
            [instance] = demo.workers
            assert instance.node_id == node_id
            assert instance.registered
            operation = await manager.operations.submit(request("terminate", node_id))
            await asyncio.sleep(1)
            assert not instance.registered
            assert instance.dies_at > demo.cloud.clock() + 1, "in-flight requests must be able to finish"
            assert (await demo.finish(operation)).state == "succeeded"
            assert not demo.workers

    run(scenario)


def test_drained_workers_are_deregistered_immediately() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            workers = [await create_worker(demo), await create_worker(demo)]
            for node_id in workers:
                await manager.operations.submit(request("drain", node_id))
            await asyncio.sleep(1)
            assert [instance.registered for instance in demo.workers] == [False, False]

    run(scenario)


def test_cancel_registers_a_worker_whose_deregistration_response_was_lost() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            node_id = await create_worker(demo)
            deregister = demo.cloud.deregister_target

            def lose_response(node: Node) -> None:
                deregister(node)
                raise CloudError("unavailable", temporary=True)

            demo.cloud.deregister_target = lose_response  # type: ignore[method-assign]
            removal = await manager.operations.submit(request("drain", node_id))
            await asyncio.sleep(5)
            manager.operations.cancel(removal.id, "ann")
            await demo.finish(removal)
            await asyncio.sleep(10)
            assert [instance.registered for instance in demo.workers] == [True]

    run(scenario)


@pytest.mark.parametrize("seconds", [1, 10, 40])
@pytest.mark.parametrize("killed", ["node-1", "node-2"])
@pytest.mark.parametrize("kind", ["terminate", "drain"])
def test_core_node_is_not_removed_while_another_is_down(kind: str, killed: str, seconds: int) -> None:
    """`node-1` is the leader."""

    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            await manager.observer.observe()
            demo.kill(killed)
            await asyncio.sleep(seconds)
            with pytest.raises(RejectedError, match="1 of 3 core nodes are ready"):
                await manager.operations.submit(request(kind, "node-3", core=True))
            assert demo.core("node-3").terminates_at == float("inf")

    run(scenario)


def test_core_node_is_not_removed_while_another_is_partitioned() -> None:
    """A partitioned node still reports readiness."""

    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            demo.core("node-2").partitioned = True
            with pytest.raises(RejectedError, match=r"1 of 3 core nodes are ready \(node-1\)"):
                await manager.operations.submit(request("terminate", "node-3", core=True))
            demo.core("node-2").partitioned = False
            await asyncio.sleep(1)
            await manager.operations.submit(request("terminate", "node-3", core=True), dry_run=True)

    run(scenario)


@pytest.mark.parametrize("kind", ["drain", "terminate"])
def test_core_node_drains_although_every_other_one_runs_the_application(kind: str) -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        demo.aether.application = True
        async with demo.manager as manager:
            node = demo.core("node-3")
            operation = await demo.finish(await manager.operations.submit(request(kind, "node-3", core=True)))
            assert (operation.state, node.lifecycle, node.registered) == ("succeeded", "DRAINING", False)
            assert demo.cloud.clock() < 120

    run(scenario)


def test_a_healthy_core_node_stops_only_after_the_dead_one_is_replaced() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster(core_nodes=5, min_nodes=5)
        async with demo.manager as manager, asyncio.timeout(1200):
            demo.kill("node-2")
            await asyncio.sleep(60)
            with pytest.raises(RejectedError, match="first repair or terminate node-2"):
                await manager.operations.submit(request("terminate", "node-3", core=True))
            for node_id in ("node-2", "node-3"):
                operation = await manager.operations.submit(request("terminate", node_id, core=True))
                assert (await demo.finish(operation)).state == "succeeded"
                await asyncio.sleep(200)

    run(scenario)


def test_quorum_is_checked_again_before_a_core_node_is_terminated() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            operation = await manager.operations.submit(request("terminate", "node-3", core=True))
            await asyncio.sleep(20)  # The node is draining.
            demo.kill("node-2")
            operation = await demo.finish(operation)
            assert operation.state == "failed"
            assert "cannot remove node-3" in operation.error
            node = demo.core("node-3")
            assert (node.lifecycle, node.registered, node.terminates_at) == ("ON_DUTY", True, float("inf"))

    run(scenario)


def test_core_nodes_are_terminated_one_at_a_time_after_confirmation() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            submit = manager.operations.submit
            with pytest.raises(RejectedError, match="pass --core"):
                await submit(request("terminate", "node-3"))
            operation = await submit(request("terminate", "node-3", core=True))
            with pytest.raises(RejectedError, match="one at a time"):
                await submit(request("drain", "node-2", core=True))
            assert (await demo.finish(operation)).state == "succeeded"

    run(scenario)


def test_drained_worker_stays_until_it_is_activated() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            node_id = await create_worker(demo)
            [instance] = demo.workers
            await demo.finish(await manager.operations.submit(request("drain", node_id)))
            assert (instance.registered, manager.journal.desired_states()[instance.id]) == (False, "drain")
            await demo.finish(await manager.operations.submit(request("activate", node_id)))
            assert (instance.registered, manager.journal.desired_states()[instance.id]) == (True, "serve")

    run(scenario)


def test_drained_worker_does_not_count_toward_max_nodes() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster(max_nodes=4)
        async with demo.manager as manager:
            drained = await create_worker(demo)
            with pytest.raises(RejectedError, match="max_nodes"):
                await manager.operations.submit(request("create"))
            await demo.finish(await manager.operations.submit(request("drain", drained)))
            await create_worker(demo)
            assert len(demo.workers) == 2

    run(scenario)


@pytest.mark.further
def test_worker_that_never_joins_is_removed() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            operation = await manager.operations.submit(request("create"))
            await asyncio.sleep(1)
            demo.kill(operation.node_id)
            operation = await demo.finish(operation)
            assert (operation.state, demo.workers) == ("failed", [])
            assert "did not join the cluster within 900 s" in operation.error

    run(scenario)


def test_retried_creation_makes_one_instance() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        create, problems = demo.cloud.create_node, [CloudError("too many requests", temporary=True)]

        def create_node(spec: NodeSpec) -> None:
            create(spec)
            if problems:
                raise problems.pop()

        demo.cloud.create_node = create_node  # type: ignore[method-assign]
        async with demo.manager:
            await create_worker(demo)
            assert len(demo.workers) == 1

    run(scenario)


def test_creation_without_capacity_fails_immediately() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()

        def create_node(_: NodeSpec) -> None:
            raise NoCapacityError("no zone has an instance of this type")

        demo.cloud.create_node = create_node  # type: ignore[method-assign]
        async with demo.manager as manager:
            operation = await demo.finish(await manager.operations.submit(request("create")))
            assert (operation.state, operation.error) == ("failed", "no zone has an instance of this type")

    run(scenario)


def test_cancelled_operation_is_rolled_back() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            creation = await manager.operations.submit(request("create"))
            await asyncio.sleep(5)
            manager.operations.cancel(creation.id, "ann")
            assert (await demo.finish(creation)).error == "cancelled by ann"
            assert not demo.workers

            node_id = await create_worker(demo)
            removal = await manager.operations.submit(request("terminate", node_id))
            await asyncio.sleep(5)
            manager.operations.cancel(removal.id, "ann")
            await demo.finish(removal)
            assert [instance.registered for instance in demo.workers] == [True]

            removal = await manager.operations.submit(request("terminate", node_id))
            await asyncio.sleep(40)
            with pytest.raises(RejectedError, match="is already terminating"):
                manager.operations.cancel(removal.id, "ann")

    run(scenario)


def test_invalid_requests_are_rejected() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster(max_nodes=4)
        async with demo.manager as manager:
            submit = manager.operations.submit
            with pytest.raises(NotFoundError):
                await submit(request("terminate", "i-1"))
            creation = await submit(request("create"))
            with pytest.raises(RejectedError, match="max_nodes allows 1"):
                await submit(request("create"))
            await demo.finish(creation)
            await submit(request("drain", creation.node_id))
            with pytest.raises(RejectedError, match="is not finished"):
                await submit(request("terminate", creation.node_id))

    run(scenario)


def test_idempotency_key_makes_one_operation() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            wanted = Operation(id="", kind="create", idempotency_key="k")
            first = await manager.operations.submit(wanted)
            assert (await manager.operations.submit(wanted)).id == first.id
            with pytest.raises(RejectedError, match="belongs to another request"):
                await manager.operations.submit(Operation(id="", kind="dns", idempotency_key="k"))

    run(scenario)


@pytest.mark.parametrize("failure", ["nodes unreachable", "node not listed"])
def test_rollback_of_a_core_drain_is_retried(failure: str, tmp_path: Path) -> None:
    async def scenario() -> None:
        demo = create_demo_cluster(journal=tmp_path / "journal")
        instance, cloud = demo.core("node-2"), demo.cloud
        async with demo.manager as manager:
            operation = await manager.operations.submit(request("drain", "node-2", core=True))
            await asyncio.sleep(20)
            assert (instance.lifecycle, instance.registered) == ("DECOMMISSIONED", False)
            manager.operations.cancel(operation.id, "ann")
        demo = create_demo_cluster(journal=tmp_path / "journal", cloud=cloud)
        nodes = {
            "nodes unreachable": [evolve(node, address="") for node in cloud.list_nodes()],
            "node not listed": [node for node in cloud.list_nodes() if node.id != instance.id],
        }[failure]
        cloud.list_nodes = lambda: list(nodes)  # type: ignore[method-assign]
        async with demo.manager as manager:
            await asyncio.sleep(300)
            del cloud.list_nodes
            await asyncio.sleep(20)
            assert (instance.lifecycle, instance.registered) == ("ON_DUTY", True)
            assert manager.journal.unfinished() == []

    run(scenario)


def test_rollback_of_a_termination_survives_expired_credentials() -> None:
    async def scenario() -> None:
        demo, caller = create_demo_cluster(), Caller("ann", Permission.VIEWER)
        async with demo.manager as manager:
            node_id = await create_worker(demo)
            [instance] = demo.workers
            operation = await manager.operations.submit(request("terminate", node_id))
            await asyncio.sleep(10)
            with patch.object(demo.cloud, "register_target", side_effect=CloudError("no credentials")):
                manager.operations.cancel(operation.id, "ann")
                await asyncio.sleep(60)
            assert not instance.registered
            assert (await get_node(manager, caller, node_id))["status"] == "joining"
            await asyncio.sleep(20)
            assert instance.registered
            assert (await get_node(manager, caller, node_id))["status"] == "serving"

    run(scenario)


def test_created_worker_is_serving_although_the_cloud_still_lists_it_as_starting() -> None:
    async def scenario() -> None:
        demo, caller = create_demo_cluster(), Caller("ann", Permission.VIEWER)
        list_nodes = demo.cloud.list_nodes
        demo.cloud.list_nodes = lambda: [evolve(node, state="starting") for node in list_nodes()]
        async with demo.manager as manager:
            operation = await manager.operations.submit(request("create"))
            await asyncio.sleep(5)
            assert (await get_node(manager, caller, operation.node_id))["status"] == "starting"
            assert (await demo.finish(operation)).state == "succeeded"
            assert (await get_node(manager, caller, operation.node_id))["status"] == "serving"
            # A core node's responses may come from its predecessor, so its status follows the cloud's list.
            assert (await get_node(manager, caller, "node-1"))["status"] == "starting"

    run(scenario)


def test_externally_deregistered_worker_is_registered_again() -> None:
    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager:
            await create_worker(demo)
            [instance] = demo.workers
            instance.registered = False
            await asyncio.sleep(REFRESH_SECONDS + 20)
            assert instance.registered

    run(scenario)


def test_core_vm_is_not_terminated_if_nothing_replaces_it(monkeypatch: pytest.MonkeyPatch) -> None:
    list_nodes = DemoCloud.list_nodes
    monkeypatch.setattr(
        DemoCloud,
        "list_nodes",
        lambda cloud: [evolve(node, irreplaceable=node.role == "core") for node in list_nodes(cloud)],
    )

    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            terminate, vm = request("terminate", "node-3", core=True), demo.core("node-3")
            with pytest.raises(RejectedError, match="nothing would replace"):
                await manager.operations.submit(terminate, dry_run=True)
            assert not (await get_node(manager, Caller("test", Permission.ADMIN), "node-3"))["can_terminate"]
            await manager.operations.submit(request("drain", "node-3", core=True), dry_run=True)
            await manager.operations.submit(request("terminate", await create_worker(demo)), dry_run=True)

            accepted_earlier = evolve(terminate, id="op-1", machine_id=vm.id, node_id="node-3", role="core")
            assert (await demo.finish(manager.journal.add(accepted_earlier))).state == "failed"
            assert demo.core("node-3") is vm

    run(scenario)


@pytest.mark.parametrize(("kind", "is_deregistered"), [("terminate", False), ("drain", True)])
def test_a_pod_is_deregistered_only_if_it_keeps_running(
    monkeypatch: pytest.MonkeyPatch, kind: str, *, is_deregistered: bool
) -> None:
    list_nodes = DemoCloud.list_nodes
    monkeypatch.setattr(
        DemoCloud,
        "list_nodes",
        lambda cloud: [evolve(node, drains_itself=True) for node in list_nodes(cloud)],
    )

    async def scenario() -> None:
        demo = create_demo_cluster()
        async with demo.manager as manager:
            node_id = await create_worker(demo)
            with patch.object(demo.cloud, "deregister_target") as deregister:
                operation = await manager.operations.submit(request(kind, node_id))
                await asyncio.sleep(1)
            assert deregister.called == is_deregistered
            assert (await demo.finish(operation)).state == "succeeded"

    run(scenario)
