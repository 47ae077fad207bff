"""The bundle's bucket, and how the nodes on Fargate and EC2 depend on it."""

import json
import re
from typing import Any

import pytest
from cdktf import App, TerraformStack
from stack_order import find_dependencies
from synthesis import synthesized_directories, synthesized_stacks

from aether_infra import aws
from aether_infra.clouds import load_config_text
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.errors import ConfigError
from aether_infra.review.predict import predict_plans
from configs import ROOT, with_workers

FARGATE = "[cloud.aws]"
EC2 = '[cloud.aws]\ncompute = "ec2"'
each_compute = pytest.mark.parametrize("config", [FARGATE, EC2], ids=["fargate", "ec2"])


def test_the_example_is_small() -> None:
    stack = synthesized_directories(ROOT / "apps/examples/aws.toml")["aws"]
    assert (stack / "cdk.tf.json").stat().st_size <= 170_000


@each_compute
def test_nodes_start_only_once_they_can_get_the_bundle(config: str, synthesize: Any) -> None:
    stack = synthesize(with_workers(config))
    dependencies = find_dependencies(stack.document)
    types = ("ecs_service", "ssm_association", "autoscaling_group")
    nodes = [f"aws_{type_}.{name}" for type_ in types for name in stack.resources(type_)]
    assert len(nodes) == 4
    for node in nodes:
        for needed in ("aws_s3_object.", "aws_s3_bucket_versioning.", "_read-bundle_", "s3-endpoint"):
            assert any(needed in each for each in dependencies[node]), (node, needed)


def test_eks_has_no_bundle_in_s3(synthesize: Any) -> None:
    assert not synthesize('[cloud.aws]\ncompute = "eks"').resources("s3_object")


@each_compute
def test_an_existing_bucket_gets_only_an_object(config: str, synthesize: Any) -> None:
    stack = synthesize(f'{config}\naccess_logs = false\nbundle_bucket = "acme"')
    assert [type_ for type_ in stack.document["resource"] if "_s3_" in type_] == ["aws_s3_object"]
    assert stack.only("s3_object")["bucket"] == "acme"


def test_the_requirements_cover_an_existing_bucket(build: Any) -> None:
    printed = {}

    def add(stack: TerraformStack) -> None:
        aws.FargateCluster(stack, "shop", image=DEFAULT_IMAGE, bundle_bucket="acme")
        printed.update(aws.describe_requirements(stack))

    build(add)
    objects = '"Resource": ["arn:aws:s3:::acme/aether-bundles/shop/*"]'
    assert f'"s3:PutObjectTagging"], {objects}' in json.dumps(printed["deployer_policy"])
    assert f'["s3:GetObjectVersion"], {objects}' in json.dumps(printed["roles"])


def test_a_bucket_name_with_dots_is_rejected() -> None:
    with pytest.raises(ConfigError, match="without dots"):
        load_config_text('cloud.aws.bundle_bucket = "acme.com"')
    with pytest.raises(ValueError, match="without dots"):
        aws.Ec2Cluster(TerraformStack(App(), "test"), "shop", image=DEFAULT_IMAGE, bundle_bucket="acme.com")


@each_compute
def test_the_review_knows_that_only_a_new_bundle_restarts_the_nodes(config: str) -> None:
    def list_changed(new: dict[str, Any]) -> set[str]:
        changes = predict_plans({"aws": old}, {"aws": new})["aws"].resource_changes
        return {each.type for each in changes if each.change.actions != ("no-op",)}

    old = synthesized_stacks(config)["aws"]
    new_bundle = json.loads(json.dumps(old).replace("/bundle.tar", "/other.tar"))
    assert {"aws_s3_object", "aws_lambda_invocation"} <= list_changed(new_bundle)
    new_tags = synthesized_stacks(f'cloud.tags.team = "shop"\n{config}')["aws"]
    assert not {"aws_s3_object", "aws_lambda_invocation"} & list_changed(new_tags)


@pytest.mark.further
def test_the_largest_settings_fit_in_a_task_definition(synthesize: Any) -> None:
    def configure(size: int) -> str:
        return f'cluster.nodes = 7\ncloud.environment.BLOB = "{"x" * size}"\n{FARGATE}'

    with pytest.raises(
        ConfigError, match=r"take 60\d\d\d bytes, but a Fargate task definition has room for"
    ) as error:
        load_config_text(configure(60_000))
    size, room = map(int, re.findall(r"\d{5}", str(error.value)))
    assert synthesize(configure(60_000 - size + room)).resources("ecs_task_definition")


@pytest.mark.further
@pytest.mark.parametrize(("policy_bytes", "is_kept"), [(8000, True), (9400, False)])
def test_an_optional_statement_yields_to_later_policies(policy_bytes: int, *, is_kept: bool) -> None:
    stack = TerraformStack(App(), "test")
    cluster = aws.FargateCluster(stack, "shop", image=DEFAULT_IMAGE)
    objects = "arn:aws:s3:::".ljust(policy_bytes, "x")
    cluster.execution_role.add_policy("own", [aws.Statement("Read", ["s3:GetObject"], [objects])])
    assert ("PullGuardDuty" in str(stack.to_terraform()["data"])) == is_kept
