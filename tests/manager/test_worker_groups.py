"""Workers that predate the manager are terminated by emptying their group, which would replace a single instance."""

from typing import Any

import boto3
import pytest
import role_permissions
from fake_node_apis import open_deployment

from aether_infra.cluster.tags import node_tags
from aether_infra.manager.cloud_interface import Node, NodeSpec
from configs import ROOT

OLD = Node(id="old", node_id="", role="worker", state="running", autoscaled=True)


def terminate_core_node_then_worker(fake: Any, read_size: Any) -> list[int]:
    """Returns the size of the group after each termination."""
    fake.runtime["worker_group"] = "workers"
    fake.connect()
    sizes = []
    for node in (fake.nodes.list_nodes()[0], OLD):
        fake.nodes.terminate_node(node)
        sizes.append(read_size())
    return sizes


@pytest.mark.emulated
def test_empties_the_ecs_service() -> None:
    with open_deployment("fargate") as fake:
        fake.ecs.create_service(
            cluster="orders", serviceName="workers", taskDefinition="worker", desiredCount=2
        )

        def read_size() -> Any:
            return fake.ecs.describe_services(cluster="orders", services=["workers"])["services"][0][
                "desiredCount"
            ]

        assert terminate_core_node_then_worker(fake, read_size) == [2, 0]


@pytest.mark.emulated
def test_empties_the_auto_scaling_group() -> None:
    with open_deployment("ec2") as fake:
        groups = boto3.client("autoscaling", region_name=fake.runtime["region"])
        groups.create_auto_scaling_group(
            AutoScalingGroupName="workers",
            LaunchTemplate={"LaunchTemplateId": fake.runtime["launch_template_id"]},
            AvailabilityZones=fake.zones,
            MinSize=0,
            MaxSize=3,
            DesiredCapacity=2,
        )

        def read_size() -> int:
            return len(groups.describe_auto_scaling_groups()["AutoScalingGroups"][0]["Instances"])

        assert terminate_core_node_then_worker(fake, read_size) == [2, 0]


@pytest.mark.further  # Google's SDK takes ten seconds to compile
def test_empties_the_managed_instance_group() -> None:
    with open_deployment("gcp") as fake:
        for zone in fake.zones:
            fake.cloud.add(zone, f"old-{zone}", node_tags("orders", "worker"))
        fake.nodes.terminate_node(fake.nodes.list_nodes()[-1])
        assert [node.role for node in fake.nodes.list_nodes()] == ["core"] * 3


@pytest.mark.further
@pytest.mark.parametrize("cloud", ["azure", "oracle"])
def test_empties_the_group_and_keeps_all_other_nodes(cloud: str, synthesize: Any) -> None:
    with open_deployment(cloud) as fake:
        fake.nodes.create_node(NodeSpec(node_id="worker-own"))
        others = fake.nodes.list_nodes()
        fake.add_worker_group(2)
        group = [node for node in fake.nodes.list_nodes() if node not in others]
        assert [(node.role, node.autoscaled) for node in group] == [("worker", True)] * 2
        fake.nodes.terminate_node(group[0])
        assert fake.nodes.list_nodes() == others
        stack = synthesize(ROOT / fake.config)[cloud]
        required = role_permissions.required_permissions(cloud, fake.cloud.requests)
        assert required <= role_permissions.granted_permissions(cloud, stack)
        assert "nodes_workers" in stack["output"]["runtime"]["value"]["worker_group"]
