"""IAM's policy simulator, which moto lacks, for the inline policies of roles.

Sources (as of 2027-01): https://docs.aws.amazon.com/IAM/latest/APIReference/API_SimulatePrincipalPolicy.html and
https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_policies_evaluation-logic.html.
"""

import json
from collections.abc import Mapping
from fnmatch import fnmatchcase
from typing import Any

from moto.core.responses import ActionResult
from moto.iam.responses import IamResponse


def matches(patterns: str | list[str], value: str) -> bool:
    return any(fnmatchcase(value, each) for each in ([patterns] if isinstance(patterns, str) else patterns))


def applies(statement: Any, action: str, resource: str, context: Mapping[str, list[str]]) -> bool:
    """A condition on a key that the request lacks does not hold."""
    conditions = [each for tests in statement.get("Condition", {}).values() for each in tests.items()]
    return (
        matches(statement["Action"], action)
        and matches(statement["Resource"], resource)
        and all(
            key in context and all(matches(values, each) for each in context[key])
            for key, values in conditions
        )
    )


def simulate_principal_policy(self: Any) -> ActionResult:
    role = self.backend.get_role_by_arn(self._get_param("PolicySourceArn"))
    statements = [each for text in role.policies.values() for each in json.loads(text)["Statement"]]
    context = {
        each["ContextKeyName"]: each["ContextKeyValues"] for each in self._get_param("ContextEntries", [])
    }

    def decide(action: str, resource: str) -> str:
        effects = {each["Effect"] for each in statements if applies(each, action, resource, context)}
        if "Deny" in effects:
            return "explicitDeny"
        return "allowed" if effects else "implicitDeny"

    results = [
        {"EvalActionName": action, "EvalResourceName": resource, "EvalDecision": decide(action, resource)}
        for action in self._get_param("ActionNames")
        for resource in self._get_param("ResourceArns", ["*"])
    ]
    return ActionResult({"EvaluationResults": results, "IsTruncated": False})


def install() -> None:
    IamResponse.simulate_principal_policy = simulate_principal_policy  # type: ignore[attr-defined]
