"""Compares the published IAM policies of a pipeline with the emulator's log, and with what AWS documents."""

import json
import re
from collections.abc import Iterable
from contextlib import redirect_stdout
from fnmatch import fnmatchcase
from io import StringIO
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from aether_infra.cli.main import run
from configs import ROOT

PREFIXES = {"monitoring": "cloudwatch"}
"""IAM prefixes that differ from a service's signing name."""
ACTIONS = {"lambda:Invoke": "lambda:InvokeFunction"}
"""Operations whose permission has another name."""
HEALTH_CHECKS = ("route53:GetHealthCheck", "route53:UpdateHealthCheck", "route53:DeleteHealthCheck")
ON_BEHALF = {
    # https://docs.aws.amazon.com/AmazonECR/latest/userguide/encryption-at-rest.html
    "ecr:CreateRepository": ("kms:CreateGrant", "kms:DescribeKey"),
    "ecr:DeleteRepository": ("kms:RetireGrant",),
    # https://docs.aws.amazon.com/efs/latest/APIReference/API_CreateMountTarget.html and API_DeleteMountTarget.html
    "elasticfilesystem:CreateMountTarget": (
        "ec2:CreateNetworkInterface",
        "ec2:DescribeNetworkInterfaces",
        "ec2:DescribeSubnets",
    ),
    "elasticfilesystem:DeleteMountTarget": ("ec2:DeleteNetworkInterface",),
    # https://docs.aws.amazon.com/elasticloadbalancing/latest/userguide/elb-service-linked-roles.html
    "elasticloadbalancing:CreateLoadBalancer": ("iam:CreateServiceLinkedRole",),
    # https://docs.aws.amazon.com/autoscaling/application/userguide/security_iam_permission_validation.html
    "application-autoscaling:RegisterScalableTarget": ("ecs:DescribeServices", "ecs:UpdateService"),
    # https://docs.aws.amazon.com/AmazonECS/latest/developerguide/auto-scaling-IAM.html
    "application-autoscaling:PutScalingPolicy": ("cloudwatch:DescribeAlarms", "cloudwatch:PutMetricAlarm"),
    "application-autoscaling:DeleteScalingPolicy": ("cloudwatch:DeleteAlarms",),
    # https://docs.aws.amazon.com/cloud-map/latest/dg/cloud-map-api-permissions-ref.html
    "servicediscovery:CreatePrivateDnsNamespace": (
        "ec2:DescribeRegions",
        "ec2:DescribeVpcs",
        "route53:CreateHostedZone",
        "route53:GetHostedZone",
        "route53:ListHostedZonesByName",
    ),
    "servicediscovery:DeleteNamespace": ("route53:DeleteHostedZone",),
    "servicediscovery:DeregisterInstance": HEALTH_CHECKS,
    "servicediscovery:UpdateService": (*HEALTH_CHECKS, "route53:CreateHealthCheck"),
    # https://docs.aws.amazon.com/systems-manager/latest/userguide/getting-started-restrict-access-quickstart.html
    "ssm:StartSession": ("ssmmessages:OpenDataChannel",),
}
"""By call, the further permissions that its service requires of the caller. No emulator logs them (as of 2026-12)."""
UNUSED_DEPENDENCIES = {
    "lambda:PassCapacityProvider": "the functions have no capacity provider",
    "route53:AssociateVPCWithHostedZone": "only an interface endpoint has private DNS, and the example has none",
    "ssm:GetParameters": "Fargate has no launch template",
}
"""Dependent actions in the Service Authorization Reference that the example does not need, each with the reason."""


def read_requests(log: Path) -> list[tuple[str, str]]:
    """The action and the ARN of each call in the emulator's log, in order."""
    return re.findall(r"call: ([\w-]+:\w+) (\S+)", log.read_text("utf-8"))


def read_calls(log: Path) -> list[str]:
    """The calls in the emulator's log, such as `ec2:CreateVpc`, in order."""
    return [action for action, _ in read_requests(log)]


def print_policies(config: str, *names: str) -> list[dict[str, Any]]:
    """The statements that `aether-infra docs` prints for a configuration, for policies such as `deploy` or `domain`."""
    statements = []
    with TemporaryDirectory() as directory:
        file = Path(directory, "aether.toml")
        file.write_text(config, "utf-8")
        for name in names:
            with redirect_stdout(StringIO()) as output:
                assert run(["docs", f"aws-{name}-policy", "--config", str(file)]) == 0
            statements += json.loads(output.getvalue())["Statement"]
    return statements


def find_denied_requests(
    statements: Iterable[dict[str, Any]], requests: Iterable[tuple[str, str]]
) -> set[str]:
    """The requests that a role with some statements may not make, by action and ARN, regardless of conditions."""
    statements = list(statements)
    named = {(_name_action(call), arn) for call, arn in requests}
    assert named, "the emulator has logged no calls"

    def find_effects(action: str, arn: str) -> set[str]:
        applying = (each for each in statements if _matches(action, each["Action"]))
        return {each["Effect"] for each in applying if _matches(arn, each["Resource"])}

    return {f"{action} {arn}" for action, arn in named if find_effects(action, arn) != {"Allow"}}


def _matches(value: str, patterns: str | list[str]) -> bool:
    return any(fnmatchcase(value, each) for each in ([patterns] if isinstance(patterns, str) else patterns))


def _name_action(call: str) -> str:
    service, name = ACTIONS.get(call, call).split(":")
    return f"{PREFIXES.get(service, service)}:{name}"


def read_policy(role: str) -> list[dict[str, Any]]:
    """The statements of a policy, such as `deploy` or `domain`, with their placeholders."""
    return list(json.loads((ROOT / f"policies/aws-{role}-policy.json").read_bytes())["Statement"])


def find_denied(role: str, calls: Iterable[str]) -> set[str]:
    """The actions among some calls that a policy does not allow, regardless of resources and conditions."""
    statements = read_policy(role)
    allowed = [action for each in statements if each["Effect"] == "Allow" for action in each["Action"]]
    actions = set(map(_name_action, calls))
    assert actions, "the emulator has logged no calls"
    return {action for action in actions if not any(fnmatchcase(action, each) for each in allowed)}
