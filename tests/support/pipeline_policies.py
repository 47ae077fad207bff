"""Compares the published IAM policies of a pipeline with the emulator's log, and with what AWS documents."""

import json
import re
from collections.abc import Iterable
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any

from configs import ROOT

PREFIXES = {"monitoring": "cloudwatch"}
"""IAM prefixes that differ from a service's signing name."""
ACTIONS = {"lambda:Invoke": "lambda:InvokeFunction"}
"""Operations whose permission has another name."""
BUCKET_ACTIONS = {
    "DELETE ": "DeleteBucket",
    "DELETE lifecycle": "PutLifecycleConfiguration",
    "DELETE policy": "DeleteBucketPolicy",
    "DELETE publicAccessBlock": "PutBucketPublicAccessBlock",
    "GET ": "ListBucket",
    "GET accelerate": "GetAccelerateConfiguration",
    "GET cors": "GetBucketCORS",
    "GET encryption": "GetEncryptionConfiguration",
    "GET lifecycle": "GetLifecycleConfiguration",
    "GET object-lock": "GetBucketObjectLockConfiguration",
    "GET replication": "GetReplicationConfiguration",
    "GET versions": "ListBucketVersions",
    "HEAD ": "ListBucket",
    "POST delete": "DeleteObject",
    "PUT ": "CreateBucket",
    "PUT lifecycle": "PutLifecycleConfiguration",
}
"""The permissions of S3 requests by method and subresource, unless they are named like `GetBucketAcl`. Source:
https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html (as of 2026-12)."""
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
CALL = re.compile(
    r"call: ([\w-]+:\w+)|([A-Z]+) /[\w-]+-(?:access-logs|bundle)-\w+/?([\w/.-]*)(?:\?(\S*))? HTTP"
)
"""A call that the emulator logs, or a request for one of a stack's buckets in the log of its web server."""


def read_calls(log: Path) -> list[str]:
    """The calls in the emulator's log, such as `ec2:CreateVpc`, in order."""
    return [call or _name_s3_call(*request) for call, *request in CALL.findall(log.read_text("utf-8"))]


def _name_s3_call(method: str, key: str, query: str) -> str:
    names = [each.partition("=")[0] for each in query.split("&")]
    if key:
        parts = [part for name, part in (("versionId", "Version"), ("tagging", "Tagging")) if name in names]
        return f"s3:{method.replace('HEAD', 'GET').title()}Object{''.join(parts)}"
    part = "versions" if "versions" in names else names[0]
    regular = f"{method.title()}Bucket{part[:1].upper()}{part[1:]}"
    return f"s3:{BUCKET_ACTIONS.get(f'{method} {part}', regular)}"


def read_policy(role: str) -> list[dict[str, Any]]:
    """The statements of the policy for `plan` or `deploy`, or of a further one, such as `domain`."""
    return list(json.loads((ROOT / f"policies/aws-{role}-policy.json").read_bytes())["Statement"])


def find_denied(role: str, calls: Iterable[str], further: Iterable[str] = ()) -> set[str]:
    """The actions among some calls that a policy does not allow, regardless of resources and conditions."""
    statements = [each for name in (role, *further) for each in read_policy(name)]
    allowed = [action for each in statements if each["Effect"] == "Allow" for action in each["Action"]]
    pairs = (ACTIONS.get(call, call).split(":") for call in calls)
    actions = {f"{PREFIXES.get(service, service)}:{name}" for service, name in pairs}
    assert actions, "the emulator has logged no calls"
    return {action for action in actions if not any(fnmatchcase(action, each) for each in allowed)}
