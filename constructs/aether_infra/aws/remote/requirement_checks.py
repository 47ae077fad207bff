"""Reads whether existing roles and security groups meet requirements. A deployment works without these reads."""

from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from attrs import evolve, frozen

from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.simulator import find_denied, find_principal
from aether_infra.cluster.requirement_format import DEPLOYER, Requirement
from aether_infra.remote.executables import AccessError
from aether_infra.remote.preflight import PARALLEL_READS, Unmet


@frozen
class _Group:
    ip_permissions: list[dict[str, Any]]
    ip_permissions_egress: list[dict[str, Any]]


def find_unmet(aws: AwsCli, requirements: Sequence[Requirement]) -> Unmet:
    """Check each requirement. One that cannot be checked counts as unmet."""
    failures: set[str] = set()

    def check(requirement: Requirement) -> Requirement | None:
        try:
            missing = _find_missing(aws, requirement)
        except AccessError as error:
            failures.add(str(error))
            return requirement
        if missing:
            failures.update(f"the value of {name} is unknown" for name in missing.placeholders)
        return missing

    try:
        aws.executable()  # The threads must find the role already assumed.
    except AccessError as error:
        return Unmet(requirements, [str(error)])
    with ThreadPoolExecutor(PARALLEL_READS) as pool:
        missing = [each for each in pool.map(check, requirements) if each]
    return Unmet(missing, sorted(failures))


def _find_missing(aws: AwsCli, requirement: Requirement) -> Requirement | None:
    if requirement.is_rule:
        return requirement.without(_read_rules(aws, requirement))
    if requirement.part == "trust_policy":
        return requirement.without(_read_trust(aws, requirement.target))
    principal = find_principal(aws) if requirement.target == DEPLOYER else requirement.target
    denied = find_denied(aws, principal, requirement.item)
    return evolve(requirement, item=requirement.item | {"Action": denied}) if denied else None


def _read_rules(aws: AwsCli, requirement: Requirement) -> list[dict[str, Any]]:
    command = "ec2 describe-security-groups --group-ids"
    groups = aws.read(list[_Group], command, requirement.target, at="SecurityGroups")
    is_ingress = requirement.part == "ingress"
    return [
        rule
        for each in groups
        for rule in (each.ip_permissions if is_ingress else each.ip_permissions_egress)
    ]


def _read_trust(aws: AwsCli, role_arn: str) -> Iterator[dict[str, Any]]:
    """The statements of a trust policy, one for each service, with a list wherever IAM also accepts one value."""
    name = role_arn.rpartition("/")[2]
    found = aws.read(dict[str, Any], "iam get-role --role-name", name, at="Role.AssumeRolePolicyDocument")
    statements = _as_list(found.get("Statement", []))
    if any(each["Effect"] == "Deny" for each in statements):
        raise AccessError(f"the trust policy of {name} has a Deny, which only IAM can evaluate")
    for each in statements:
        conditions = {
            test: {variable: _as_list(values) for variable, values in variables.items()}
            for test, variables in each.get("Condition", {}).items()
        }
        statement = {"Effect": "Allow", "Action": _as_list(each.get("Action", [])), "Condition": conditions}
        principal = each.get("Principal")
        for service in _as_list(principal.get("Service", [])) if isinstance(principal, dict) else ():
            yield statement | {"Principal": {"Service": [service]}}


def _as_list(value: Any) -> list[Any]:
    return value if isinstance(value, list) else [value]
