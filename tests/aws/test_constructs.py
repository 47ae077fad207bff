"""The AWS constructs in a team's own stack."""

import json
import os
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from synthesis import synthesized_stacks

from aether_infra import aws

ROOT = Path(__file__).parents[2]
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


@pytest.mark.further
def test_a_teams_own_stack(tmp_path: Path) -> None:
    environment = os.environ | {"CDKTF_OUTDIR": str(tmp_path)}
    script = ROOT / "apps/team_stack.py"
    subprocess.run([sys.executable, script], check=True, env=environment, cwd=tmp_path, timeout=300)
    document = json.loads((tmp_path / "stacks/orders/cdk.tf.json").read_text(encoding="utf-8"))
    assert len(document["resource"]["aws_ecs_service"]) == 3
    for service in document["resource"]["aws_ecs_service"].values():
        assert service["enable_execute_command"], "the CLI needs ECS Exec for its tunnel"
    (load_balancer,) = document["resource"]["aws_lb"].values()
    assert load_balancer["internal"] is True


@pytest.mark.parametrize(
    ("add", "message"),
    [
        (
            lambda stack: aws.Network(stack, "x", cidr="10.0.0.0/8"),
            "cidr must be an IPv4 CIDR range from /16 to /23",
        ),
        (lambda stack: aws.Network(stack, "x", zones=1), "zones must be an integer from 2 to 8"),
        (
            lambda stack: aws.Network(stack, "x", nat_gateways=4),
            "nat_gateways must be an integer from 0 to 3",
        ),
        (lambda stack: aws.Logs(stack, "x", name="x", retention_days=2), "retention_days must be 1, 3, 5"),
        (
            lambda stack: aws.FargateCluster(stack, "x", image=IMAGE, core_nodes=4),
            "core_nodes must be 3, 5 or 7",
        ),
        (lambda stack: aws.FargateCluster(stack, "x", image=IMAGE, cpu=3), "cpu must be one of"),
        (
            lambda stack: aws.FargateCluster(stack, "x", image=IMAGE, cpu=1000, memory_mib=2048),
            "cpu must be one of",
        ),
        (
            lambda stack: aws.Network(stack, "x", zones=["eu-west-1a", "eu-west-1b", "us-east-1a"]),
            "zones must be different availability zones",
        ),
        (
            lambda stack: aws.EksCluster(stack, "x", image=IMAGE, authorized_cidrs=["office"]),
            r"authorized_cidrs\[0\] must be",
        ),
        (
            lambda stack: aws.Manager(
                stack,
                "x",
                nodes=aws.FargateCluster(stack, "y", image=IMAGE),
                image=IMAGE,
                runtime={},
                memory_mib=300_000,
            ),
            "Fargate has no task with",
        ),
        (
            lambda stack: aws.FargateCluster(stack, "x", image=IMAGE, heap_mib=9000),
            "heap_mib must be at most 6144",
        ),
    ],
)
def test_invalid_arguments_report_the_allowed_values(
    build: Callable[..., Any], add: Callable[[Any], object], message: str
) -> None:
    with pytest.raises(ValueError, match=message):
        build(add)


def test_a_rule_is_not_mistaken_for_that_of_another_group_with_the_same_name(
    build: Callable[..., Any],
) -> None:
    def add(stack: Any) -> None:
        nodes = aws.SecurityGroup(stack, "nodes", name="nodes", vpc_id="vpc-1")
        for id_ in ("orders", "billing"):
            nodes.allow_to(aws.SecurityGroup(stack, id_, name="db", vpc_id="vpc-1"), port=5432)

    with pytest.raises(ValueError, match="another security group 'db': rename one"):
        build(add)


def test_a_domain_gets_one_record_across_stacks() -> None:
    app = App()
    domain = aws.Domain(TerraformStack(app, "dns"), "domain", name="shop.example.com", zone_id="Z1")
    domain.point_to("blue.example.com", "Z2", TerraformStack(app, "blue"))
    with pytest.raises(ValueError, match="already has a record"):
        domain.point_to("green.example.com", "Z2", TerraformStack(app, "green"))


def test_an_existing_network_is_checked(build: Callable[..., Any]) -> None:
    subnets = {"private_subnet_ids": ["subnet-a", "subnet-b"], "public_subnet_ids": ["subnet-c", "subnet-d"]}
    stack = build(lambda stack: aws.ExistingNetwork(stack, "network", vpc_id="vpc-1", **subnets))
    (vpc,) = (each for each in stack.document["data"]["aws_vpc"].values() if "lifecycle" in each)
    messages = [check["error_message"] for check in vpc["lifecycle"]["precondition"]]
    assert len(messages) == 3
    assert "enableDnsHostnames" in vpc["lifecycle"]["postcondition"][0]["error_message"]


@pytest.mark.further
@pytest.mark.parametrize("class_", [aws.FargateCluster, aws.Ec2Cluster, aws.EksCluster])
def test_arguments_accept_values_that_are_unknown_until_apply(build: Callable[..., Any], class_: Any) -> None:
    def add(stack: Any) -> None:
        office, offices, role = (
            TerraformVariable(stack, name, type="any") for name in ("one", "more", "role")
        )
        subnets = [f"subnet-0a1b2c3d4e5f6001{number}" for number in range(3)]
        network = aws.ExistingNetwork(stack, "network", vpc_id="vpc-1", private_subnet_ids=subnets)
        more = {"admin_principals": [role.string_value], "authorized_cidrs": [office.string_value]}
        class_(
            stack,
            "orders",
            image=IMAGE,
            network=network,
            allowed_cidrs=[office.string_value, "10.0.0.0/8", *offices.list_value],
            **(more if class_ is aws.EksCluster else {}),
        )

    stack = build(add)
    text = json.dumps(stack.document)
    assert '\\"var.' not in text, "a quoted reference is a string literal"
    rules = {
        (rule["cidr_ipv4"], rule.get("for_each"))
        for rule in stack.resources("vpc_security_group_ingress_rule").values()
        if rule.get("from_port") == 80
    }
    assert rules == {
        ("${var.one}", None),
        ("10.0.0.0/8", None),
        ("${each.value}", "${toset(nonsensitive(toset(var.more)))}"),
    }


@pytest.mark.further
def test_applications_are_open_to_an_existing_vpc_by_default(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        subnets = ["subnet-0a1b2c3d4e5f60011", "subnet-0a1b2c3d4e5f60012"]
        network = aws.ExistingNetwork(stack, "network", vpc_id="vpc-1", private_subnet_ids=subnets)
        aws.FargateCluster(stack, "orders", image=IMAGE, network=network)

    rules = build(add).resources("vpc_security_group_ingress_rule").values()
    assert [rule["cidr_ipv4"] for rule in rules if rule.get("from_port") == 80] == [
        "${data.aws_vpc.network_39EEAA36.cidr_block}"
    ]


def test_images_are_deleted_only_on_request(build: Callable[..., Any]) -> None:
    """A restarted node pulls its image again, even if hundreds of newer images exist."""
    stack = build(
        lambda stack: [aws.Registry(stack, "a", name="a"), aws.Registry(stack, "b", name="b", keep_images=9)]
    )
    assert [
        "imageCountMoreThan" in policy["policy"]
        for policy in stack.resources("ecr_lifecycle_policy").values()
    ] == [True]


@pytest.mark.emulated
def test_names_with_reserved_prefixes_are_changed(build: Callable[..., Any]) -> None:
    def add(stack: Any) -> None:
        for name in ("internal-tools", "sg-tools", "amzn-tools"):
            aws.Ec2Cluster(stack, name, image=IMAGE, public=True, plain_http=True)

    stack = build(add)
    assert {each["name"] for each in stack.resources("lb").values()} == {
        "aether-internal-tools",
        "sg-tools",
        "amzn-tools",
    }
    assert not [
        each for each in stack.resources("security_group").values() if each["name_prefix"].startswith("sg-")
    ]
    assert all(each["name"].startswith("aether-") for each in stack.resources("ssm_document").values())


@pytest.mark.further
def test_a_zone_that_is_listed_twice_still_synthesizes() -> None:
    """Version 0.5.0 accepted this, so `validate` only warns."""
    zones = '["us-west-2a", "us-west-2a", "us-west-2b"]'
    stack = synthesized_stacks(f"cloud.aws.availability_zones = {zones}")["aws"]
    assert len(stack["resource"]["aws_subnet"]) == 4
