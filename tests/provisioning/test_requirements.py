"""`deploy` stops before a plan that needs more from existing roles or groups, unless a read shows that it is there."""

import json
from collections.abc import Sequence
from typing import Any
from unittest.mock import Mock

import pytest
from attrs import define, evolve, field
from printed_requirements import read_additions

from aether_infra.aws.remote.requirement_checks import find_unmet
from aether_infra.cli.deploy import command
from aether_infra.clouds import load_config_text
from aether_infra.cluster.requirement_format import DEPLOYER, FIRST, RECORD, Requirement
from aether_infra.errors import BlockedError
from aether_infra.provisioning.deploy_stacks import Deployment
from aether_infra.remote.cli_output import parse
from aether_infra.remote.executables import AccessError
from aether_infra.review.plan import Plan, parse_plan

ROLE = "arn:aws:iam::123456789012:role/teams/start"
CALLER = "arn:aws:iam::123456789012:role/teams/deploy"
HTTP, HTTPS = (
    Requirement(
        target="sg-1",
        part="ingress",
        item={"IpProtocol": "tcp", "FromPort": port, "ToPort": port, "IpRanges": [{"CidrIp": "10.0.0.0/8"}]},
    )
    for port in (80, 443)
)
DECRYPT = Requirement(
    target=ROLE,
    part="permissions_policy",
    item={
        "Effect": "Allow",
        "Action": ["kms:Decrypt"],
        "Resource": ["*"],
        "Condition": {"StringLike": {"kms:ViaService": ["secretsmanager.*", "ssm.*"]}},
    },
)
PASS = Requirement(
    target=DEPLOYER,
    part="deployer_policy",
    item={"Effect": "Allow", "Action": ["iam:PassRole"], "Resource": [ROLE]},
)
ECS = "ecs-tasks.amazonaws.com"
TRUST = Requirement(
    target=ROLE,
    part="trust_policy",
    item={"Effect": "Allow", "Principal": {"Service": [ECS]}, "Action": ["sts:AssumeRole"]},
)
LOSS = {"address": "aws_efs_file_system.a", "type": "aws_efs_file_system"}


@define
class Account:
    """Responds to the reads as the AWS CLI does."""

    ingress: list[Any] = field(factory=list)
    trust: list[Any] = field(factory=list)
    allowed: set[tuple[str, ...]] = field(factory=set)
    """The principal, the action and the context values of each request that IAM allows."""
    is_readable: bool = True
    region: str = "us-west-2"

    def executable(self) -> None:
        """There is no role to assume."""

    def read(self, type_: Any, command: str, *arguments: str, at: str) -> Any:
        if not self.is_readable:
            raise AccessError("AccessDenied")
        response = {
            "Arn": "arn:aws:sts::123456789012:assumed-role/deploy/session",
            "Role": {"Arn": CALLER, "AssumeRolePolicyDocument": {"Statement": self.trust}},
            "SecurityGroups": [{"IpPermissions": self.ingress, "IpPermissionsEgress": []}],
            "EvaluationResults": self._simulate(arguments) if "simulate" in command else None,
        }
        return parse(type_, response, command, at)

    def _simulate(self, arguments: Sequence[str]) -> list[Any]:
        principal, _, action, *_ = arguments
        context = [
            each for each in json.loads(arguments[-1]) if not each["ContextKeyName"].startswith("aws:")
        ]
        request = (principal, action, *(each["ContextKeyValues"][0] for each in context))
        decision = "allowed" if request in self.allowed else "implicitDeny"
        return [{"EvalActionName": action, "EvalDecision": decision}]


def make_plan(old: Sequence[Requirement] | None, new: Sequence[Requirement], *others: Any) -> Plan:
    """A plan of a deployed stack. `old` is None if its state has no record."""
    before, after = (
        {} if side is None else {FIRST: "", **{each.key: each.encode() for each in side}}
        for side in (old, new)
    )
    changes = [{"address": "a.b", "type": "a", "change": {"actions": ["no-op"], "before": {}, "after": {}}}]
    for key, text in (before | after).items():
        value = {"input": {"requirement": text}}
        action = "create" if key not in before else "no-op" if key in after else "delete"
        change = {
            "actions": [action],
            "before": value if key in before else None,
            "after": value if key in after else None,
        }
        changes.append(
            {"address": f'terraform_data.{RECORD}["{key}"]', "type": "terraform_data", "change": change}
        )
    document = {"configuration": {"root_module": {}}, "resource_changes": [*changes, *others]}
    return parse_plan(json.dumps(document))


def deploy(plan: Plan, account: Any, line: str = "aether-infra deploy") -> list[str]:
    """Plan with the options of a command line, and return the findings."""
    given = command.make_context("deploy", line.split()[2:]).params
    options = {name: given[name] for name in ("allow_destructive", "allow_new_requirements", "plan_only")}
    section = load_config_text("[cloud.aws]").section("aws")
    preflight = Mock(section=section, find_unmet=lambda needed: find_unmet(account, needed))
    stack = Mock(plan=lambda: plan, place=Mock(preflight=preflight), document={})
    show = Mock()
    Deployment(target=Mock(stacks=[stack], section=section), show=show, confirm=Mock(), **options).plan()
    return [each.message for each in show.call_args.args[1].findings]


def refuse(plan: Plan, account: Account, line: str = "aether-infra deploy") -> BlockedError:
    with pytest.raises(BlockedError) as raised:
        deploy(plan, account, line)
    return raised.value


def read_remedies(error: BlockedError) -> list[str]:
    return [str(step) for each in error.remedies for step in each.steps]


def test_deploy_continues_once_the_printed_rule_exists() -> None:
    account, plan = Account([HTTP.item]), make_plan([HTTP], [HTTP, HTTPS])
    error = refuse(plan, account)
    [(part, target, rule)] = read_additions(str(error))
    assert (part, target, rule) == ("ingress", "sg-1", HTTPS.item)
    account.ingress.append(rule)
    assert deploy(plan, account, read_remedies(error)[0])


def test_a_failed_read_needs_the_confirmation() -> None:
    account, plan = Account([HTTPS.item], is_readable=False), make_plan([HTTP], [HTTP, HTTPS])
    error = refuse(plan, account)
    assert "Not checked: AccessDenied" in str(error)
    assert deploy(plan, account, read_remedies(error)[1])


def test_neither_confirmation_replaces_the_other() -> None:
    plan = make_plan([HTTP], [HTTPS], LOSS | {"change": {"actions": ["delete"], "before": {}}})
    assert "destructive" in str(refuse(plan, Account(), "aether-infra deploy --allow-new-requirements"))
    error = refuse(plan, Account(), "aether-infra deploy --allow-destructive")
    assert "needs more" in str(error)
    assert deploy(plan, Account(), read_remedies(error)[1])


def test_a_review_only_warns(capsys: pytest.CaptureFixture[str]) -> None:
    deploy(make_plan([HTTP], [HTTP, HTTPS]), Account(), "aether-infra deploy --plan-only")
    assert "warning: deploy will stop" in capsys.readouterr().err


@pytest.mark.parametrize(
    ("old", "finding"), [([HTTP, HTTPS], "no longer needs"), (None, "has no record")], ids=["less", "0.13.0"]
)
def test_nothing_is_read_unless_more_is_needed(old: Any, finding: str) -> None:
    [message] = deploy(make_plan(old, [HTTPS]), account=None)
    assert finding in message


TRUSTED = {
    "Effect": "Allow",
    "Principal": {"Service": ["lambda.amazonaws.com", ECS]},
    "Action": "sts:AssumeRole",
}
VIA = {(ROLE, "kms:Decrypt", "secretsmanager.*")}


@pytest.mark.parametrize(
    ("requirement", "account", "is_met"),
    [
        (evolve(HTTPS, part="egress"), Account([HTTPS.item]), False),
        (DECRYPT, Account(allowed=VIA), False),
        (DECRYPT, Account(allowed={*VIA, (ROLE, "kms:Decrypt", "ssm.*")}), True),
        (PASS, Account(allowed={(ROLE, "iam:PassRole")}), False),
        (PASS, Account(allowed={(CALLER, "iam:PassRole")}), True),
        (TRUST, Account(trust=[TRUSTED]), True),
        (TRUST, Account(trust=[TRUSTED | {"Principal": {"AWS": CALLER}}]), False),
        (TRUST, Account(trust=[TRUSTED | {"Condition": {"Bool": {"aws:SecureTransport": "false"}}}]), False),
        (TRUST, Account(trust=[TRUSTED, TRUSTED | {"Effect": "Deny"}]), False),
    ],
)
def test_reads(requirement: Requirement, account: Any, *, is_met: bool) -> None:
    assert find_unmet(account, [requirement]).requirements == ([] if is_met else [requirement])
