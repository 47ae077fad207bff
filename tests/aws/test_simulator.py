"""IAM's simulator gets the context that a real request would have."""

import json
from itertools import takewhile
from typing import Any

import pytest
from attrs import frozen

from aether_infra.aws.remote.preflight import AwsPreflight
from aether_infra.aws.remote.requirement_checks import find_unmet
from aether_infra.clouds import load_config_text
from aether_infra.cluster.requirement_format import Requirement
from aether_infra.remote.cli_output import parse

ROLE = "arn:aws:iam::123456789012:role/teams/deploy"
RESOURCE = "arn:aws:secretsmanager:{}:123456789012:secret:shop"


@frozen
class Organization:
    """The AWS CLI for a role that allows everything, below a policy that admits only that role, and some regions.

    The simulator applies a negated condition to a key that the context lacks, so it then denies the action. Source:
    https://github.com/aws/aws-cli/issues/10525 (as of 2027-01).
    """

    regions: tuple[str, ...]
    region: str = "eu-west-1"

    def executable(self) -> None:
        """There is no role to assume."""

    def read(self, type_: Any, command: str, *arguments: str, at: str) -> Any:
        response = {
            "Arn": "arn:aws:sts::123456789012:assumed-role/deploy/session",
            "Role": {"Arn": ROLE},
            "EvaluationResults": self._simulate(arguments) if "simulate" in command else None,
        }
        return parse(type_, response, command, at)

    def _simulate(self, arguments: tuple[str, ...]) -> list[Any]:
        context = {each["ContextKeyName"]: each["ContextKeyValues"] for each in json.loads(arguments[-1])}
        [region], principal = context.get("aws:RequestedRegion", [""]), context.get("aws:PrincipalArn")
        decision = "allowed" if region in self.regions and principal == [ROLE] else "explicitDeny"
        actions = takewhile(lambda word: not word.startswith("--"), arguments[2:])
        return [{"EvalActionName": each, "EvalDecision": decision} for each in actions]


@pytest.mark.parametrize(
    ("regions", "granted"),
    [
        (("eu-west-1", "us-east-1"), ["ecs:CreateService", "iam:PassRole"]),
        (("eu-west-1",), ["ecs:CreateService"]),
        (("us-east-1",), ["iam:PassRole"]),
    ],
)
def test_doctor_asks_for_the_region_that_gets_the_request(
    regions: tuple[str, ...], granted: list[str]
) -> None:
    preflight = AwsPreflight(load_config_text("[cloud.aws]").section("aws"))
    preflight.aws = Organization(regions)
    assert preflight.find_granted(["ecs:CreateService", "iam:PassRole"]) == granted


@pytest.mark.parametrize(
    ("regions", "is_met"),
    [(["eu-west-1"], True), (["*"], True), (["eu-north-1"], False), (["eu-west-1", "eu-north-1"], False)],
)
def test_an_addition_must_be_allowed_for_each_resource_in_its_region(
    regions: list[str], *, is_met: bool
) -> None:
    statement = {"Action": ["secretsmanager:GetSecretValue"], "Resource": list(map(RESOURCE.format, regions))}
    addition = Requirement(target=ROLE, part="permissions_policy", item={"Effect": "Allow", **statement})
    unmet = find_unmet(Organization(("eu-west-1",)), [addition])
    assert (unmet.requirements, unmet.failures) == ([] if is_met else [addition], [])
