"""Validation of `[cloud.aws]`: mistakes are reported before a deployment, and unusual valid values work."""

import json
import re
import subprocess
from contextlib import nullcontext
from typing import Any

import pytest

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.regions import ECR_REGION, partition
from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError

EXISTING = """
vpc_id = "vpc-0a1b2c3d4e5f60718"
private_subnet_ids = ["subnet-0a1b2c3d4e5f60011", "subnet-0a1b2c3d4e5f60012"]
"""
REFERENCE = "arn:aws:secretsmanager:us-west-2:123456789012:secret:shop/db-AbCdEf"
WEB_ACL = "arn:aws:wafv2:us-west-2:123456789012:regional/webacl/shop/6f1b0a52-1c3d-4e5f-8a9b-0c1d2e3f4a5b"
MANAGEMENT = 'management_cidrs = ["198.51.100.0/24"]\n'
ONE_SUBNET = """
allowed_cidrs = ["10.0.0.0/8"]
vpc_id = "vpc-0a1b2c3d4e5f60718"
private_subnet_ids = ["subnet-0a1b2c3d4e5f60011"]
"""


def section(config: str) -> AwsConfig:
    return load_config_text(f"[cloud.aws]\n{config}").section(AwsConfig)


@pytest.mark.parametrize(
    ("config", "message"),
    [
        ('[cloud.tags]\nTeam = "a"\nteam = "a"\n[cloud.aws]', "case-insensitive"),
        (f"[cloud.aws]{EXISTING}", "public_subnet_ids: must list at least 2 subnets"),
        (
            f"[cloud.aws]{ONE_SUBNET}",
            "private_subnet_ids: must list at least 2 subnets for the load balancer",
        ),
        (
            f'cloud.secrets.A = "{REFERENCE}"\n[cloud.aws]\ncompute = "eks"\nregion = "eu-west-1"',
            "must be in eu-west-1 with EKS",
        ),
        (
            f'cloud.secrets.A = "{REFERENCE}"\n[cloud.aws]\nnat = "none"\nregion = "eu-west-1"',
            'must be in eu-west-1 with nat = "none"',
        ),
        (
            'cloud.manager = { enabled = true, image = "ghcr.io/acme/manager:1", cpu = "33" }\n[cloud.aws]',
            "cloud.manager: cpu and memory must fit in a Fargate task",
        ),
        ('[cloud.aws]\nregion = "cn-north-1"\navailability_zones = 3', "must be from 2 to 2 in cn-north-1"),
        (
            '[cloud.aws]\nregion = "cn-north-1"\navailability_zones = ["cnn1-az1", "cnn1-az4"]',
            "supports neither Fargate nor EKS",
        ),
    ],
)
def test_settings_that_would_fail_during_apply_are_rejected(config: str, message: str) -> None:
    with pytest.raises(ConfigError, match=re.escape(message)):
        load_config_text(config)


def find_problem_paths(config: str) -> list[str]:
    """The keys that a configuration's errors refer to, or its warnings if it is valid."""
    try:
        return [warning.path for warning in load_config_text(config).warnings]
    except ConfigError as error:
        return [problem.path for problem in error.problems]


@pytest.mark.parametrize(("account", "is_allowed"), [("210987654321", True), ("123456789012", False)])
def test_the_assumed_role_must_be_in_an_allowed_account(account: str, *, is_allowed: bool) -> None:
    config = f"""[cloud.aws]
        assume_role = "arn:aws:iam::{account}:role/deploy"
        allowed_account_ids = ["210987654321"]
    """
    assert ("cloud.aws.assume_role" in find_problem_paths(config)) != is_allowed


@pytest.mark.parametrize(
    ("prefix", "is_allowed"), [("scanner:", True), ("aether-", False), ("Na", False), ("te", False)]
)
def test_ignore_tags_must_not_match_tags_that_terraform_sets(prefix: str, *, is_allowed: bool) -> None:
    config = f'cloud.tags.team = "shop"\n[cloud.aws]\nignore_tags = ["{prefix}"]'
    assert ("cloud.aws.ignore_tags" in find_problem_paths(config)) != is_allowed


@pytest.mark.parametrize(
    ("keys", "warns"),
    [
        (f"{MANAGEMENT}execute_command = false", True),
        (MANAGEMENT, False),
        (f'{MANAGEMENT}compute = "ec2"', False),  # the CLI tunnels through Session Manager
        ("", False),
        ("allowed_cidrs = []", True),  # there is no load balancer to attach it to
    ],
)
def test_a_waf_causes_a_warning_if_it_blocks_uploads_or_has_no_effect(keys: str, *, warns: bool) -> None:
    config = f'cloud.domain = "shop.acme.dev"\n[cloud.aws]\nwaf_acl_arn = "{WEB_ACL}"\n{keys}'
    load_config_text(config)
    assert ("cloud.aws.waf_acl_arn" in find_problem_paths(config)) == warns


@pytest.mark.parametrize(("domain", "warns"), [("", True), ('cloud.domain = "shop.example.com"', False)])
def test_a_tls_policy_without_https_causes_a_warning(domain: str, *, warns: bool) -> None:
    config = f'{domain}\n[cloud.aws]\ntls_policy = "ELBSecurityPolicy-TLS13-1-3-2021-06"'
    assert ("cloud.aws.tls_policy" in find_problem_paths(config)) == warns


@pytest.mark.parametrize(
    ("region", "compute", "zones"),
    [
        ("us-east-1", "fargate", ("use1-az1", "use1-az2", "use1-az4")),
        ("us-west-1", "fargate", ("usw1-az1", "usw1-az3")),
        ("cn-north-1", "fargate", ("cnn1-az1", "cnn1-az2")),
        ("cn-north-1", "eks", ("cnn1-az1", "cnn1-az2")),
        ("cn-north-1", "ec2", ("cnn1-az1", "cnn1-az2", "cnn1-az4")),
    ],
)
def test_default_zones_support_the_compute_type(region: str, compute: str, zones: tuple[str, ...]) -> None:
    assert section(f'region = "{region}"\ncompute = "{compute}"').zones == zones


@pytest.mark.parametrize(
    ("region", "name"),
    [
        ("eu-west-1", "aws"),
        ("cn-northwest-1", "aws-cn"),
        ("us-gov-west-1", "aws-us-gov"),
        ("us-iso-east-1", "aws-iso"),
        ("us-isob-east-1", "aws-iso-b"),
        ("eusc-de-east-1", "aws-eusc"),
    ],
)
def test_partitions(region: str, name: str) -> None:
    assert partition(region) == name


@pytest.mark.further
def test_a_private_cluster_needs_no_public_subnets(synthesize: Any) -> None:
    networks = 'allowed_cidrs = ["10.0.0.0/8"]\nmanagement_cidrs = ["10.0.0.0/8"]'
    assert synthesize(f"[cloud.aws]{EXISTING}{networks}").only("lb")["internal"] is True


@pytest.mark.parametrize(
    ("host", "region"),
    [
        ("123456789012.dkr.ecr.us-west-2.amazonaws.com", "us-west-2"),
        ("123456789012.dkr.ecr-fips.us-gov-west-1.amazonaws.com", "us-gov-west-1"),
        ("123456789012.dkr-ecr.eu-west-1.on.aws", "eu-west-1"),
        ("123456789012.dkr-ecr-fips.us-east-1.on.aws", "us-east-1"),
        ("123456789012.dkr.ecr.cn-north-1.amazonaws.com.cn", "cn-north-1"),
        ("public.ecr.aws", ""),
        ("ghcr.io", ""),
    ],
)
@pytest.mark.linux
def test_the_region_of_every_ecr_host(host: str, region: str) -> None:
    command = ["sh", "-c", f"echo {host} | {ECR_REGION}"]
    done = subprocess.run(command, capture_output=True, text=True, check=True, timeout=60)
    assert done.stdout.strip() == region


@pytest.mark.further
@pytest.mark.parametrize("compute", ["fargate", "eks"])
def test_conditions_on_an_existing_vpc_are_valid_expressions(synthesize: Any, compute: str) -> None:
    """Terraform rejects a condition that has no reference, and mistakes an unquoted id for a reference."""
    stack = synthesize(f'[cloud.aws]{EXISTING}allowed_cidrs = ["10.0.0.0/8"]\ncompute = "{compute}"')
    document = json.dumps(stack.document, indent=2)
    for condition in re.findall(r'"condition": "(.*)"', document):
        assert re.search(r"\b(self|data|local|aws_\w+)\.", condition), condition
        assert not re.search(r"[\[ ]subnet-", condition), condition


@pytest.mark.parametrize(("count", "fits"), [(100, True), (2000, False)])
def test_the_variables_must_fit_in_a_fargate_task_definition(count: int, *, fits: bool) -> None:
    variables = "\n".join(f'SETTING_{number} = "{number}"' for number in range(count))
    with nullcontext() if fits else pytest.raises(ConfigError, match="task definition has room for"):
        section(f"[cloud.environment]\n{variables}")


@pytest.mark.further
@pytest.mark.parametrize("compute", ["fargate", "ec2"])
def test_the_plan_checks_that_the_account_owns_an_existing_vpc(compute: str, synthesize: Any) -> None:
    stack = synthesize(f'[cloud.aws]\ncompute = "{compute}"\nallowed_cidrs = []{EXISTING}')
    (check,) = stack.only("service_discovery_private_dns_namespace")["lifecycle"]["precondition"]
    pattern = r"\$\{data\.aws_vpc\.[\w-]+\.owner_id == data\.aws_caller_identity\.[\w-]+\.account_id}"
    assert re.fullmatch(pattern, check["condition"])


@pytest.mark.further
def test_fargate_takes_the_30_kb_of_variables_that_always_fitted(synthesize: Any) -> None:
    variables = "\n".join(f'SETTING_{number} = "{"x" * 3000}"' for number in range(10))
    for definition in (
        synthesize(f"[cloud.aws]\n[cloud.environment]\n{variables}").resources("ecs_task_definition").values()
    ):
        assert len(json.dumps(definition)) < 60_000
