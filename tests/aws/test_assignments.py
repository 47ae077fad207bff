"""What a team assigns to a resource stays, whatever it calls afterwards."""

from typing import Any

import pytest
from cdktf import App, TerraformStack

from aether_infra import AetherCluster
from aether_infra.aws import FargateCluster, LoadBalancer, Network, NodeAccess, Statement
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE

pytestmark = pytest.mark.further


@pytest.fixture
def cluster() -> FargateCluster:
    return FargateCluster(TerraformStack(App(), "test"), "shop", image=DEFAULT_IMAGE)


def find_task(cluster: FargateCluster, node_id: str) -> Any:
    return cluster.node.find_child(node_id).node.find_child("task-definition")


def render(element: Any) -> dict[str, Any]:
    document = TerraformStack.of(element).to_terraform()
    return (document["data"] | document["resource"])[element.terraform_resource_type][
        element.friendly_unique_id
    ]


def read_warnings(construct: Any) -> str:
    return " ".join(str(each.data) for each in construct.node.metadata)


def fill_role(cluster: FargateCluster) -> None:
    cluster.execution_role.add_policy(
        "own", [Statement("Read", ["s3:GetObject"], ["arn:aws:s3:::".ljust(9000, "x")])]
    )


def test_a_task_keeps_its_memory_and_its_containers(cluster: FargateCluster) -> None:
    first, second = find_task(cluster, "node-1"), find_task(cluster, "node-2")
    first.memory = "3072"
    second.container_definitions = "[]"
    cluster.add_sidecar("otel", image="otel:1", memory_mib=1024)  # Our size is now the same as the team's.
    assert "raise the memory" not in read_warnings(cluster)
    cluster.add_sidecar("cache", image="cache:1", memory_mib=1024)
    cluster.configure_logging("awslogs", options={"max-buffer-size": "1m"})
    cluster.add_container_dependency("aether", on="otel")
    cluster.add_shared_volume("reports", mounts={"aether": "/reports", "otel": "/in"})
    fill_role(cluster)
    assert (first.memory_input, second.memory_input) == ("3072", "4096")
    assert "/reports" in render(first)["container_definitions"]
    assert second.container_definitions_input == "[]"
    assert "add_sidecar does not change the container_definitions" in read_warnings(cluster)
    assert "raise the memory" in read_warnings(cluster)


def test_policies_keep_the_edits_of_the_team(cluster: FargateCluster) -> None:
    cluster.grant(["s3:GetObject"], ["arn:aws:s3:::first/*"])
    grants = cluster.task_role.node.find_child("grants-document")
    grants.put_statement([{"sid": "Own", "effect": "Deny", "actions": ["s3:*"], "resources": ["*"]}])
    retained = cluster.execution_role.node.find_child("previous-nodes")
    retained.name = "own-name"
    cluster.grant(["s3:GetObject"], ["arn:aws:s3:::second/*"])
    cluster.add_sidecar(
        "otel", image="otel:1", secrets={"KEY": "arn:aws:ssm:eu-west-1:123456789012:parameter/otel"}
    )
    assert [each["sid"] for each in render(grants)["statement"]] == ["Own", "Grant2"]
    assert render(retained)["name"] == "own-name"
    assert "parameter/otel" in str(render(cluster.execution_role.node.find_child("previous-nodes-document")))


def test_a_cluster_does_not_replace_an_assigned_default_action() -> None:
    stack = TerraformStack(App(), "test")
    network = Network(stack, "network", name="shop")
    shared = LoadBalancer(stack, "shared", name="shared", network=network)

    def join(name: str, **route: Any) -> None:
        NodeAccess(
            stack, name, cluster=AetherCluster(name=name), network=network, load_balancer=shared, **route
        )

    join("shop", host_name="shop.example.com")
    join("blog", host_name="blog.example.com", listener_port=81)
    join("unassigned", listener_port=81)
    shared.listeners[80].put_default_action([{"type": "redirect"}])
    with pytest.raises(
        ValueError, match=r"would replace the default action .* give the cluster a host_name="
    ):
        join("rest")
    join("other", host_name="other.example.com")
    assert [render(shared.listeners[port])["default_action"][0]["type"] for port in (80, 81)] == [
        "redirect",
        "forward",
    ]
