"""Queries IAM's policy simulator, which also applies permissions boundaries and the organization's policies.

The simulator evaluates a condition against the context that it is given, and does not report a key that an
organization's policy misses. So a policy that restricts regions would deny everything without the context below.
Source: https://github.com/aws/aws-cli/issues/10525 (as of 2027-01).
"""

import json
from collections.abc import Iterator, Mapping, Sequence
from itertools import product
from typing import Any, Final

from attrs import frozen

from aether_infra.aws.regions import partition
from aether_infra.aws.remote.cli import AwsCli

type Condition = Mapping[str, Mapping[str, Sequence[str]]]
GLOBAL_REGIONS: Final = {
    "aws": {"iam": "us-east-1", "route53": "us-east-1"},
    "aws-cn": {"iam": "cn-north-1", "route53": "cn-northwest-1"},
    "aws-us-gov": {"iam": "us-gov-west-1", "route53": "us-gov-west-1"},
}
"""By partition, the region that receives all requests to a global service. Sources: botocore's `endpoints.json`, and
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_examples_aws_deny-requested-region.html
(as of 2027-01)."""


@frozen
class _Evaluation:
    eval_action_name: str
    eval_decision: str


def find_principal(aws: AwsCli) -> str:
    """The ARN of the caller's user or role. That of a session lacks the role's path."""
    arn = aws.read(str, "sts get-caller-identity", at="Arn")
    if ":assumed-role/" in arn:
        return aws.read(str, "iam get-role --role-name", arn.split("/")[1], at="Role.Arn")
    return arn


def find_denied(aws: AwsCli, principal: str, statement: Mapping[str, Any]) -> list[str]:
    """The actions of a policy statement that a principal may not take on each of the statement's resources.

    A pattern is passed as it is, so only a policy with wildcards in the same places matches it.
    """
    if principal.endswith(":root"):  # The simulator does not accept the root user, who has no policies.
        return []
    denied = set[str]()
    for resource in statement["Resource"]:
        by_region: dict[str, list[str]] = {}
        for action in statement["Action"]:
            by_region.setdefault(_find_region(aws.region, action, resource), []).append(action)
        for region, actions in by_region.items():
            request = {"aws:PrincipalArn": [principal], "aws:RequestedRegion": [region]}
            for context in _list_contexts(request, statement.get("Condition", {})):
                denied |= set(actions) - _simulate(aws, principal, actions, resource, context)
    return [each for each in statement["Action"] if each in denied]


def _find_region(cluster_region: str, action: str, resource: str) -> str:
    """The region to which a request goes. A secret or a repository can be in another region than the cluster."""
    if region := GLOBAL_REGIONS.get(partition(cluster_region), {}).get(action.partition(":")[0]):
        return region
    region = "".join(resource.split(":")[3:4])
    return region if region.replace("-", "").isalnum() else cluster_region


def _list_contexts(request: Mapping[str, Sequence[str]], condition: Condition) -> Iterator[tuple[Any, ...]]:
    """The context of a request for each combination of the values that a condition accepts."""
    choices = {
        variable: [
            {
                "ContextKeyName": variable,
                "ContextKeyValues": [value],
                "ContextKeyType": "stringList" if test.startswith("For") else "string",
            }
            for value in values
        ]
        for test, variables in [("StringEquals", request), *condition.items()]
        for variable, values in variables.items()
    }
    return product(*choices.values())


def _simulate(
    aws: AwsCli, principal: str, actions: Sequence[str], resource: str, context: Sequence[Any]
) -> set[str]:
    """The actions that are allowed."""
    arguments = [principal, "--action-names", *actions]
    if resource != "*":  # That is the default.
        arguments += ["--resource-arns", resource]
    arguments += ["--context-entries", json.dumps(context)]
    command = "iam simulate-principal-policy --policy-source-arn"
    results = aws.read(list[_Evaluation], command, *arguments, at="EvaluationResults")
    return {each.eval_action_name for each in results if each.eval_decision == "allowed"}
