"""The printed requirements are complete, and have a placeholder wherever a value is not certain."""

import json
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, TerraformVariable
from cdktf_cdktf_provider_aws.data_aws_ecs_cluster import DataAwsEcsCluster
from cdktf_cdktf_provider_aws.data_aws_vpc import DataAwsVpc
from cdktf_cdktf_provider_aws.provider import AwsProvider, AwsProviderAssumeRole
from cdktf_cdktf_provider_aws.sns_topic import SnsTopic
from cdktf_cdktf_provider_aws.sqs_queue import SqsQueue
from pipeline_policies import read_policy
from printed_requirements import allows, fill

from aether_infra import aws
from aether_infra.cli.main import run

OWN, OTHER = "123456789012", "210987654321"
GENERATED = "?" * 26
UNKNOWN_PLACE = "arn:<PARTITION>:sqs:<DATA_REGION>:<DATA_ACCOUNT_ID>:q"


@pytest.mark.further
def test_arns_follow_each_resources_name_region_and_account() -> None:
    stack = TerraformStack(App(), "stack")
    AwsProvider(stack, "aws", region="eu-west-1")
    assumed = [AwsProviderAssumeRole(role_arn=f"arn:aws:iam::{OTHER}:role/deploy")]
    settings: dict[str, Any] = {
        "east": {"region": "us-east-1"},
        "assumed": {"region": "eu-west-1", "assume_role": assumed},
        "pinned": {"region": "eu-west-1", "profile": "a", "allowed_account_ids": [OTHER]},
        "data": {"profile": "data"},
    }
    providers = {name: AwsProvider(stack, name, alias=name, **each) for name, each in settings.items()}
    overridden = SqsQueue(stack, "overridden", name="q")
    overridden.add_override("provider", "aws.assumed")
    is_fifo = TerraformVariable(stack, "fifo").boolean_value
    cluster_name = TerraformVariable(stack, "cluster").string_value
    expected = {
        SqsQueue(stack, "fifo-queue", name_prefix="q-", fifo_queue=True): f"sqs:eu-west-1:{OWN}:q-{GENERATED}.fifo",
        SnsTopic(stack, "fifo-topic", name_prefix="t-", fifo_topic=True): f"sns:eu-west-1:{OWN}:t-{GENERATED}.fifo",
        SqsQueue(stack, "unsure", name_prefix="q-", fifo_queue=is_fifo): "<UNSURE_ARN>",
        SqsQueue(stack, "regional", name="q", region="us-east-2"): f"sqs:us-east-2:{OWN}:q",
        SqsQueue(stack, "q1", name="q", provider=providers["east"]): f"sqs:us-east-1:{OWN}:q",
        SqsQueue(stack, "q2", name="q", provider=providers["assumed"]): f"sqs:eu-west-1:{OTHER}:q",
        SqsQueue(stack, "q3", name="q", provider=providers["pinned"]): f"sqs:eu-west-1:{OTHER}:q",
        SqsQueue(stack, "q4", name="q", provider=providers["data"]): UNKNOWN_PLACE,
        overridden: f"sqs:eu-west-1:{OTHER}:q",
        DataAwsEcsCluster(stack, "shared", cluster_name=cluster_name): "<SHARED_ARN>",
    }  # fmt: skip
    existing = f"arn:aws:iam::{OWN}:role/run"
    role = aws.ServiceRole(stack, "role", name="run", service="ecs-tasks.amazonaws.com", existing=existing)
    for resource in expected:
        role.grant(["sqs:SendMessage"], [resource])
    group = aws.SecurityGroup(stack, "group", name="group", vpc_id="vpc-1", existing="sg-00000001")
    group.add_egress_rule("to-peer", cidr=DataAwsVpc(stack, "peer", id="vpc-2").cidr_block)

    printed = aws.describe_requirements(stack)
    statements = printed["roles"][0]["permissions_policy"]["Statement"]
    assert [each["Resource"][0].removeprefix("arn:aws:") for each in statements] == list(expected.values())
    assert printed["security_groups"][0]["egress"][0]["IpRanges"][0]["CidrIp"] == "<PEER_CIDR_BLOCK>"


@pytest.mark.further
def test_a_file_gets_its_service_linked_roles_and_its_dns_role(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    dns_role = f"arn:aws:iam::{OTHER}:role/dns"
    config = f"""
    cloud.image = "{OWN}.dkr.ecr.us-west-2.amazonaws.com/shop:1.0.0-alpha"
    cloud.domain = "shop.example.com"
    [cloud.aws]
    max_nodes = 5
    assume_role = "arn:aws:iam::{OWN}:role/deploy"
    ecr_repository_arn = "arn:aws:ecr:us-west-2:{OWN}:repository/shop"
    hosted_zone_role_arn = "{dns_role}"
    additional_domains = ["example.org"]
    additional_hosted_zone_ids."example.org" = "Z0123456789SECOND"
    """
    (tmp_path / "aether.toml").write_text(config, "utf-8")
    assert run(["requirements", str(tmp_path / "aether.toml")]) == 0
    printed = json.loads(capsys.readouterr().out)
    printed = fill(printed, {name: name.strip("<>") for name in printed["placeholders"]})

    services = ["backup", "ecs", "ecs.application-autoscaling", "elasticfilesystem", "elasticloadbalancing"]
    assert printed["service_linked_roles"] == [f"{each}.amazonaws.com" for each in services]
    assert "ecr:CreateRepository" not in json.dumps(printed)
    assert allows(printed["deployer_policy"], "sts:AssumeRole", dns_role)
    entry = printed["hosted_zone_role"]
    assert entry["trust_policy"]["Statement"][0]["Principal"] == {"AWS": [f"arn:aws:iam::{OWN}:role/deploy"]}
    policy = entry["permissions_policy"]
    for zone, is_allowed in {"HOSTED_ZONE_ID": True, "Z0123456789SECOND": True, "Z0OTHER": False}.items():
        arn = f"arn:aws:route53:::hostedzone/{zone}"
        assert allows(policy, "route53:ChangeResourceRecordSets", arn) == is_allowed
    # A test on the emulator compares the published policy with the provider's calls.
    published = {action for each in read_policy("domain") for action in each["Action"] if "route53" in action}
    assert {action for each in policy["Statement"] for action in each["Action"]} == published
