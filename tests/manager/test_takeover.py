"""A manager that is enabled on a running cluster terminates the autoscaler's workers only after its own serve."""

import asyncio

import pytest
from attrs import evolve
from virtual_time import run

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.manager.assembly import create_manager
from aether_infra.manager.cloud_interface import Node, NodeSpec
from aether_infra.manager.demo import API_KEY, DemoAether, DemoCloud

SIZE = {"core_nodes": 3, "min_nodes": 4, "max_nodes": 8}
RUNTIME = {"provider": "demo", "region": "memory", "cluster_name": "orders", "scaling": {}, **SIZE}


class AutoscaledCloud(DemoCloud):
    """Workers named `old-…` belong to the autoscaler's group."""

    def list_nodes(self) -> list[Node]:
        return [evolve(node, autoscaled=node.node_id.startswith("old")) for node in super().list_nodes()]

    def terminate_node(self, node: Node) -> None:
        for each in self.list_nodes():
            if each.id == node.id or (node.autoscaled and each.autoscaled):
                super().terminate_node(each)

    def serving_workers(self) -> list[str]:
        workers = [each for each in self.instances.values() if each.role == "worker" and each.registered]
        return [each.node_id for each in workers if each.joins_at <= self.clock() < each.dies_at]


@pytest.mark.parametrize(
    ("group", "boot_seconds", "left"), [("workers", 20, 0), ("workers", 10**6, 3), ("", 20, 3)]
)
def test_old_workers_run_until_the_new_ones_serve(group: str, boot_seconds: int, left: int) -> None:
    async def scenario() -> None:
        clock = asyncio.get_running_loop().time
        cloud = AutoscaledCloud(AetherCluster(name="orders", **SIZE), clock, boot_seconds=0)
        for number in range(3):
            cloud.create_node(NodeSpec(node_id=f"old-{number}"))
            cloud.register_target(cloud.list_nodes()[-1])
        cloud.boot_seconds = boot_seconds
        runtime = RUNTIME | {"keep_autoscaler": True, "worker_group": group}
        async with create_manager(runtime, cloud, ":memory:", api_key=API_KEY, transport=DemoAether(cloud)):
            for _ in range(200):
                await asyncio.sleep(1)
                assert len(cloud.serving_workers()) >= 3
        assert sum(node_id.startswith("old") for node_id in cloud.serving_workers()) == left

    run(scenario)
