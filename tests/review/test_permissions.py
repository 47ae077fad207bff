"""The review blocks a plan in which nodes lose access to a secret before they are updated."""

import json
from copy import deepcopy
from typing import Any

import pytest
from edits import Example

from aether_infra.cluster.markers import RETAINED_POLICY
from aether_infra.review.changes import review_change
from aether_infra.review.losses import review_plan
from aether_infra.review.plan import parse_plan

ARN = "arn:aws:secretsmanager:us-west-2:123456789012:secret:token-AbCdEf"
URL = "https://acme.vault.azure.net/secrets/token"
FINDING = "the nodes lose access to"


def find_kinds(old: dict[str, Any], new: dict[str, Any]) -> list[str]:
    (review,) = review_change(old, new).values()
    return [each.kind for each in review.findings if FINDING in each.message]


@pytest.mark.emulated
@pytest.mark.parametrize("name", ["aws", "aws-ec2"])
def test_aws_blocks_removing_a_secret_only_if_no_policy_retains_it(name: str, synthesize: Any) -> None:
    def stacks(secrets: dict[str, str]) -> dict[str, Any]:
        return synthesize(Example(name).to_toml({"cloud.secrets": secrets}))

    token = {"A_TOKEN": ARN}
    assert find_kinds(stacks(token), stacks({})) == []

    released = deepcopy(stacks(token))
    policies = released["aws"]["resource"]["aws_iam_role_policy"]
    del policies[next(id_ for id_, each in policies.items() if each["name"] == RETAINED_POLICY)]
    assert find_kinds(released, stacks({})) == ["gap"]
    assert find_kinds(released, stacks(token)) == []

    # A copy of these would exceed IAM's limit for a role.
    many = {f"TOKEN_{index}": ARN.replace("token", f"token{index}") for index in range(80)}
    assert find_kinds(stacks(many), stacks(token)) == ["gap"]
    assert find_kinds(stacks(token), stacks(many | token)) == []


@pytest.mark.emulated
@pytest.mark.parametrize(("protect", "kinds"), [(True, []), (False, ["gap"])])
def test_azure_blocks_removing_a_secret_only_without_protection(
    synthesize: Any, kinds: list[str], *, protect: bool
) -> None:
    old, new = (
        synthesize(Example("azure-vm").to_toml({"cloud.protect": protect, "cloud.secrets": each}))
        for each in ({"A_TOKEN": URL}, {})
    )
    assert find_kinds(old, new) == kinds
    assert find_kinds(new, old) == []


def review_secrets(before: list[Any], after: list[Any]) -> list[Any]:
    """Review a real plan that changes a task's secrets and a policy."""
    old, new = (
        {"container_definitions": json.dumps([{"name": "aether", "secrets": secrets}])}
        for secrets in (before, after)
    )
    changes = {
        "aws_ecs_task_definition": {"actions": ["delete", "create"], "before": old, "after": new},
        "aws_iam_role_policy": {"actions": ["update"], "before": {"policy": ARN}, "after": {"policy": "{}"}},
    }
    resources = [
        {"address": f"{type_}.a", "type": type_, "change": change | {"after_unknown": {}}}
        for type_, change in changes.items()
    ]
    plan = parse_plan(json.dumps({"configuration": {"root_module": {}}, "resource_changes": resources}))
    return list(review_plan(plan))


@pytest.mark.parametrize("name", ["SUPERVISOR", "REPAIRS", "WEB_REPAIRS", "SERVICE_REPAIRS"])
def test_removing_the_programs_of_0_14_0_is_not_blocked(name: str) -> None:
    assert review_secrets([{"name": f"AETHER_INFRA_{name}", "valueFrom": f"{ARN}::a:"}], []) == []


def test_a_real_plan_is_blocked() -> None:
    (finding,) = review_secrets([{"name": "A_TOKEN", "valueFrom": ARN}], [])
    assert FINDING in finding.message
    assert (finding.is_destructive, finding.addresses) == (True, ("aws_iam_role_policy.a",))
