"""IAM policies use only actions, condition keys and resource types that exist."""

from typing import Any

import iam
import pytest


@pytest.mark.further
def test_policies_name_actions_conditions_and_resources_that_exist(stacks: dict[str, Any]) -> None:
    problems = [
        f"{name}: {problem}"
        for stack in stacks.values()
        for name, statements in iam.policies(stack).items()
        for statement in statements
        for problem in iam.find_problems(statement)
    ]
    assert problems == []


def test_an_unsupported_condition_key_is_detected() -> None:
    """A manager with this statement could not start any worker."""
    condition = {
        "test": "ArnEquals",
        "variable": "ecs:cluster",
        "values": ["arn:aws:ecs:eu-west-1:1:cluster/a"],
    }
    statement = {"actions": ["ecs:RunTask", "ecs:TagResource"], "resources": ["*"], "condition": [condition]}
    [problem] = iam.find_problems(statement)
    assert problem == "ecs:TagResource does not support the condition key ecs:cluster"


@pytest.mark.further
def test_policies_of_roles_and_buckets_name_actions_and_conditions_that_exist(stacks: dict[str, Any]) -> None:
    documents = stacks["aws"]["data"]["aws_iam_policy_document"].values()
    statements = [each for document in documents for each in document["statement"] if "principals" in each]
    assert statements
    assert [
        problem for each in statements for problem in iam.find_problems({"resources": ["*"], **each})
    ] == []
