"""The constructs respect the team's ids, roles, providers and bindings, and the limits of AWS."""

import json
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformResource, TerraformStack, TerraformVariable, Testing
from cdktf_cdktf_provider_aws.data_aws_region import DataAwsRegion
from cdktf_cdktf_provider_aws.iam_role import IamRole
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.vpc import Vpc
from stack_json import render_app, resources
from team_stacks import list_blocks

from aether_infra import AetherCluster, aws
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.errors import UsageError
from aether_infra.review.changes import review_change
from aether_infra.synth import render_stacks


@pytest.fixture
def stack(tmp_path: Path) -> TerraformStack:
    stack = TerraformStack(App(outdir=str(tmp_path)), "shop")
    AwsProvider(stack, "aws", region="eu-west-1")
    return stack


def render(stack: TerraformStack) -> Any:
    return json.loads(Testing.synth(stack, run_validations=True))


def list_warnings(construct: Any) -> list[str]:
    render(TerraformStack.of(construct))
    return [each.data for each in construct.node.metadata if each.type == "@cdktf/warn"]


def add_network(stack: TerraformStack, subnets: int = 3, **arguments: Any) -> aws.ExistingNetwork:
    ids = [f"subnet-{number}" for number in range(subnets)]
    return aws.ExistingNetwork(stack, "network", **{"vpc_id": "vpc-1", "private_subnet_ids": ids} | arguments)


def add_fargate(stack: TerraformStack, subnets: int = 3, **arguments: Any) -> aws.FargateCluster:
    small = {
        "network": add_network(stack, subnets),
        "allowed_cidrs": [],
        "alarms": False,
        "file_system": False,
    }
    return aws.FargateCluster(stack, "orders", image=DEFAULT_IMAGE, **small | arguments)


def test_the_teams_roles_keep_their_settings(stack: TerraformStack) -> None:
    lifecycle = {"prevent_destroy": True, "ignore_changes": ["tags"]}
    IamRole(stack, "kept", assume_role_policy="{}", lifecycle=lifecycle)
    IamRole(stack, "explicit", assume_role_policy="{}", path="/own/", permissions_boundary="own")
    aws.configure_roles(stack, path="/earlier/")
    aws.configure_roles(stack, path="/shop/", permissions_boundary_arn="shop")
    roles = render(stack)["resource"]["aws_iam_role"]
    assert roles["kept"]["lifecycle"] == lifecycle | {"create_before_destroy": True}
    assert (roles["kept"]["path"], roles["kept"]["permissions_boundary"]) == ("/shop/", "shop")
    assert roles["explicit"] == {"assume_role_policy": "{}", "path": "/own/", "permissions_boundary": "own"}


@pytest.mark.further
def test_nested_settings_are_merged_and_any_binding_is_accepted(stack: TerraformStack) -> None:
    cluster = AetherCluster(name="orders", settings={"shop": {"pool": {"min": 1, "max": 2}}})
    ecs: Any = TerraformResource(stack, "platform", terraform_resource_type="aws_ecs_cluster")
    ecs.id = ecs.arn = ecs.get_string_attribute("arn")
    nodes = add_fargate(
        stack, cluster=cluster, settings={"shop": {"pool": {"max": 9}}}, ecs_cluster=ecs, alarms=True
    )
    assert nodes.cluster.settings["shop"] == {"pool": {"min": 1, "max": 9}}
    assert "${aws_ecs_cluster.platform.name}" in json.dumps(render(stack))


def test_the_teams_lookup_of_the_same_name_stays_its_own(stack: TerraformStack) -> None:
    DataAwsRegion(stack, "aws-region", name="us-east-1")
    aws.Registry(stack, "registry", name="orders")
    TerraformVariable(stack, "aws-account")
    data = render(stack)["data"]
    assert sorted(data["aws_region"].values(), key=len) == [{}, {"name": "us-east-1"}]
    assert list(data["aws_caller_identity"]) == ["aws-account"]


def test_a_later_block_with_our_address_must_be_identical(stack: TerraformStack) -> None:
    aws.Registry(stack, "registry", name="orders")
    region = DataAwsRegion(stack, "aws-region")
    render(stack)
    region.name = "us-east-1"
    TerraformResource(stack, "protected", terraform_resource_type="terraform_data")
    with pytest.raises(RuntimeError, match=r"(?s)create that first.*give shop/protected another id"):
        render(stack)


def test_a_lookup_does_not_refer_to_the_teams_resource_directly(stack: TerraformStack) -> None:
    network = add_network(stack, vpc_id=Vpc(stack, "vpc").id)
    Vpc(stack, "user", cidr_block=network.cidr)
    direct = stack.to_terraform()  # before the Aspects
    indirect = render(stack)
    assert "aws_vpc.vpc" in json.dumps(direct["data"])
    assert "aws_vpc.vpc" not in json.dumps(indirect["data"])
    assert not review_change({"shop": direct}, {"shop": indirect})["shop"].findings


@pytest.mark.further
def test_nodes_do_not_depend_on_the_checks_of_another_stack(stack: TerraformStack) -> None:
    base = TerraformStack(stack.node.root, "base")
    AwsProvider(base, "aws", region="eu-west-1")
    aws.FargateCluster(stack, "orders", image=DEFAULT_IMAGE, network=add_network(base), allowed_cidrs=[])
    blocks = list_blocks(render_app(App.of(stack))["shop"])
    assert not [
        each
        for _, block in blocks
        for each in block.get("depends_on", ())
        if "data.aws_vpc" in each or "remote_state" in each
    ]


def test_depends_on_for_lookups_gets_a_warning(stack: TerraformStack) -> None:
    [warning] = list_warnings(add_network(stack, depends_on=[Vpc(stack, "vpc")]))
    assert "pass it to the cluster instead" in warning


@pytest.mark.further
@pytest.mark.parametrize("aliased", ["dns", "load balancer"])
def test_the_certificate_follows_the_load_balancer(aliased: str, stack: TerraformStack) -> None:
    providers = {aliased: AwsProvider(stack, "other", alias="other", region="us-east-1")}
    domain = aws.Domain(stack, "domain", name="a.example.com", provider=providers.get("dns"))
    meta = {"provider": providers.get("load balancer")}
    front = aws.LoadBalancer(
        stack, "front", name="a", network=add_network(stack, **meta), host_name=domain, **meta
    )
    assert not list_warnings(front)
    document = render(stack)
    types = ("lb", "acm_certificate", "acm_certificate_validation", "route53_record")
    with_alias = [type_ for type_ in types for each in resources(document, type_) if "provider" in each]
    assert with_alias == (["route53_record"] * 2 if aliased == "dns" else list(types[:3]))


@pytest.mark.parametrize(
    ("settings", "difference"),
    [
        ({"max_retries": 3}, ""),
        ({"region": "us-east-1"}, "region"),
        ({"assume_role": [{"roleArn": "arn:aws:iam::210987654321:role/a"}]}, "assume_role"),
    ],
)
def test_a_part_in_another_place_is_named(settings: Any, difference: str, stack: TerraformStack) -> None:
    base = TerraformStack(stack.node.root, "base")
    AwsProvider(base, "aws", **{"region": "eu-west-1"} | settings)
    warnings = list_warnings(aws.FileSystem(stack, "files", name="files", network=add_network(base)))
    assert len(warnings) == bool(difference)
    assert all(each.startswith("base/network must be") and f"in {difference} (" in each for each in warnings)


@pytest.mark.further
@pytest.mark.parametrize(("characters", "is_full"), [(100, False), (7500, True)])
def test_an_ec2_role_gives_up_optional_statements_for_grants(
    stack: TerraformStack, characters: int, *, is_full: bool
) -> None:
    nodes = aws.Ec2Cluster(stack, "orders", image=DEFAULT_IMAGE, worker_mode="standalone", max_nodes=6)
    nodes.grant(["s3:*"], ["arn:aws:s3:::".ljust(characters, "a")])
    warnings = " ".join(list_warnings(nodes.role))
    assert "10240" not in warnings
    assert ("powers off instead" in warnings) == is_full
    policies = render(stack)["resource"]["aws_iam_role_policy"].values()
    assert [each["name"] for each in policies if each.get("count") == 0] == ["report-health"] * is_full


@pytest.mark.further
def test_a_full_ec2_role_does_not_widen_its_access_to_other_clusters(stack: TerraformStack) -> None:
    nodes = aws.Ec2Cluster(stack, "orders", image=DEFAULT_IMAGE)
    with pytest.raises(ValueError, match="characters of inline policies"):
        nodes.grant(["s3:*"], ["arn:aws:s3:::".ljust(8550, "a")])


def test_inline_policies_can_have_exactly_the_size_that_iam_allows(stack: TerraformStack) -> None:
    empty = '{"Version":"2012-10-17","Statement":[{"Sid":"Grant1","Effect":"Allow","Action":"s3:*","Resource":""}]}'
    arn = "arn:aws:s3:::".ljust(10_240 - len(empty), "a")
    full, over, unknown = (aws.ServiceRole(stack, id_, name=id_, service="a.amazonaws.com") for id_ in "abc")
    full.grant(["s3:*"], [arn])
    with pytest.raises(ValueError, match="needs 10241 characters of inline policies"):
        over.grant(["s3:*"], [f"{arn}a"])
    unknown.grant(["s3:*"], [arn[:-10] + TerraformVariable(stack, "end").string_value])
    assert not list_warnings(full)
    assert "may need more than the 10240" in list_warnings(unknown)[0]


@pytest.mark.further
def test_a_file_has_the_same_limit_for_policies() -> None:
    arn = "arn:aws:secretsmanager:us-west-2:123456789012:secret:tenant"
    secrets = "\n".join(f'TENANT_{number} = "{arn}{number}"' for number in range(90))
    with pytest.raises(UsageError, match=r"inline policies.*one JSON secret"):
        render_stacks([load_config_text(f"[cloud.aws]\n[cloud.secrets]\n{secrets}")])
    keys = "\n".join(f'TENANT_{number} = "{arn}s:{number}::"' for number in range(90))
    assert render_stacks([load_config_text(f"[cloud.aws]\n[cloud.secrets]\n{keys}")])


@pytest.mark.further
def test_a_task_has_at_most_ten_containers(stack: TerraformStack) -> None:
    nodes = add_fargate(stack)
    for number in range(9):
        nodes.add_sidecar(f"sidecar-{number}", image="busybox")
    with pytest.raises(ValueError, match="needs 11 containers in a task, but AWS allows 10"):
        nodes.add_sidecar("last", image="busybox")


@pytest.mark.further
@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"subnets": 0}, "network has no subnets"),
        ({"subnets": 1, "allowed_cidrs": None}, "private_subnet_ids: must list at least 2 subnets"),
        ({"subnets": 17, "max_nodes": 4}, "needs 17 subnets"),
        ({"environment": {"BUNDLE": "a" * 65_000}}, "bytes in a task definition"),
    ],
)
def test_other_hard_limits(arguments: Any, message: str, stack: TerraformStack) -> None:
    with pytest.raises(ValueError, match=message):
        add_fargate(stack, **arguments)


def test_eks_lists_all_exceeded_limits(stack: TerraformStack) -> None:
    arguments = {"allowed_cidrs": [], "authorized_cidrs": [f"198.51.100.{each}/32" for each in range(41)]}
    with pytest.raises(ValueError, match=r"41 public ranges.*\n.*2 subnets for EKS"):
        aws.EksCluster(stack, "orders", image=DEFAULT_IMAGE, network=add_network(stack, 1), **arguments)


def test_an_adjustable_quota_is_a_warning(stack: TerraformStack) -> None:
    group = aws.SecurityGroup(stack, "group", name="group", vpc_id="vpc-1")
    for port in range(1, 61):
        group.add_ingress_rule(f"in-{port}", group_id="sg-1", port=port)
    group.add_egress_rule("out", group_id="sg-1")
    assert not list_warnings(group)
    group.add_ingress_rule("last", group_id="sg-2")
    assert "needs 61 security group rules, but the default quota is 60" in list_warnings(group)[0]
