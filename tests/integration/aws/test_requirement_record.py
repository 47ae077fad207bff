"""Terraform evaluates the record of requirements, and the ARNs of a repeated resource. Neither needs a provider."""

import json
import shutil
from pathlib import Path
from time import sleep
from typing import Any

import pytest
from cdktf import App, TerraformIterator, TerraformStack, Testing
from cdktf_cdktf_provider_aws.provider import AwsProvider
from cdktf_cdktf_provider_aws.s3_bucket import S3Bucket
from cdktf_cdktf_provider_aws.sqs_queue import SqsQueue
from real_terraform import assert_repeatable, assert_unchanged, terraform

from aether_infra import aws
from aether_infra.aws.constructs.identity import NO_RESOURCE
from aether_infra.cluster.requirement_format import RECORD
from aether_infra.review.plan import parse_plan
from aether_infra.review.requirement_changes import list_additions

pytestmark = pytest.mark.skipif(not shutil.which("terraform"), reason="needs terraform on PATH")
WARNING = "has new requirements"
APPLY = ("apply", "-input=false", "-auto-approve")


def new_stack() -> TerraformStack:
    stack = TerraformStack(App(), "stack")
    AwsProvider(stack, "aws", region="eu-west-1")
    return stack


def write_record(directory: Path, *ports: int) -> None:
    stack = new_stack()
    network = aws.ExistingNetwork(stack, "vpc", vpc_id="vpc-1", private_subnet_ids=["subnet-1", "subnet-2"])
    balancer = aws.LoadBalancer(stack, "edge", name="edge", network=network, security_group="sg-00000001")
    for port in ports:
        balancer.security_group.add_ingress_rule(f"from-{port}", cidr="10.0.0.0/8", port=port)
    document = json.loads(Testing.synth(stack))
    blocks = {
        "resource": {"terraform_data": {RECORD: document["resource"]["terraform_data"][RECORD]}},
        "check": {RECORD: document["check"][RECORD]},
    }
    (directory / "main.tf.json").write_text(json.dumps(blocks), "utf-8")


def test_the_plan_warns_of_exactly_what_is_new(tmp_path: Path) -> None:
    write_record(tmp_path, 80)
    terraform(tmp_path, "init")
    assert "Warning" not in terraform(tmp_path, *APPLY)
    sleep(1)  # Plans that begin within one second have the same time.
    write_record(tmp_path, 80, 443)
    terraform(tmp_path, "plan", "-refresh-only")
    assert_repeatable(tmp_path)

    warning = terraform(tmp_path, "plan", "-out=plan").partition(WARNING)[2]
    assert ("from-443" in warning, "from-80" in warning) == (True, False)
    [addition] = list_additions(parse_plan(terraform(tmp_path, "show", "-json", "plan")))
    assert addition.item["ToPort"] == 443

    terraform(tmp_path, *APPLY)
    sleep(1)
    write_record(tmp_path, 443)
    assert_repeatable(tmp_path)
    assert "Warning" not in terraform(tmp_path, *APPLY)
    assert_unchanged(tmp_path)
    terraform(tmp_path, *APPLY, "-destroy")


def test_a_grant_covers_every_instance(tmp_path: Path) -> None:
    stack = new_stack()
    role = aws.ServiceRole(stack, "role", name="role", service="ecs-tasks.amazonaws.com")
    tenants = S3Bucket(stack, "tenants", for_each=TerraformIterator.from_list(["north", "south"]))
    role.grant(["s3:GetObject"], [tenants, SqsQueue(stack, "two", count=2), SqsQueue(stack, "none", count=0)])
    documents = json.loads(Testing.synth(stack))["data"]["aws_iam_policy_document"]
    [grants] = (each["statement"] for name, each in documents.items() if "grants" in name)
    text = json.dumps([each["resources"] for each in grants])
    instances: dict[str, Any] = {
        "aws_s3_bucket.tenants": {"north": {"arn": "n"}, "south": {"arn": "s"}},
        "aws_sqs_queue.two": [{"arn": "0"}, {"arn": "1"}],
        "aws_sqs_queue.none": [],
    }
    for address in instances:
        text = text.replace(address, f"local.{address.partition('.')[2]}")
    blocks = {
        "locals": {address.partition(".")[2]: value for address, value in instances.items()},
        "output": {"arns": {"value": json.loads(text)}},
    }
    (tmp_path / "main.tf.json").write_text(json.dumps(blocks), "utf-8")
    terraform(tmp_path, *APPLY)
    arns = json.loads(terraform(tmp_path, "output", "-json"))["arns"]["value"]
    assert arns == [["n", "n/*", "s", "s/*"], ["0", "1"], [NO_RESOURCE]]
