"""Compares what a stack needs from existing roles and security groups before and after a change."""

import json
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from aether_infra.cluster.requirement_format import RECORD, REQUIREMENT, Requirement, subtract
from aether_infra.review.finding import Finding, note
from aether_infra.review.plan import Plan, ResourceChange

PARTS: Final = {
    "trust_policy": "trust policy",
    "permissions_policy": "permissions policy",
    "managed_policy_arns": "managed policies",
    "deployer_policy": "permissions policy",
    "ingress": "ingress rules",
    "egress": "egress rules",
}
UNRECORDED: Final = (
    "the deployed stack has no record of what it needs from existing roles and security groups, so this review "
    "cannot tell whether the change needs more. Before you deploy, have them compared with the output of "
    "`aether-infra requirements` or `describe_requirements`"
)
INDENT: Final = "\n      "


def list_additions(plan: Plan) -> list[Requirement]:
    """What a plan needs beyond the record in its state. Without a record, nothing is known to be new."""
    record = _find_record(plan)
    old = _read(each.change.before for each in record)
    return subtract(_read(each.change.after for each in record), old) if _is_deployed(record) else []


def review_requirements(plan: Plan) -> Iterator[Finding]:
    """Yield what the administrators must add before a plan is applied, and what they can remove afterward."""
    record = _find_record(plan)
    if plan.is_first or all(each.change.after is None for each in record):
        return
    if not _is_deployed(record):
        yield note("requirement", UNRECORDED)
        return
    additions = list_additions(plan)
    for group in _group(additions):
        yield note("requirement", describe_additions(group))
    yield from _review_removals(record, additions)


def describe_additions(requirements: Iterable[Requirement]) -> str:
    """For each part of a role or group, a heading and a line of JSON for each addition."""
    return "\n".join(
        f"before this change, add to {_name_part(group[0])}:{_list_items(group)}{_explain(group)}"
        for group in _group(requirements)
    )


def _review_removals(record: Sequence[ResourceChange], additions: Sequence[Requirement]) -> Iterator[Finding]:
    """An item can give way to narrower ones. Removing it without adding those would block the cluster."""
    old = _read(each.change.before for each in record)
    new = _read(each.change.after for each in record)
    for group in _group(subtract(old, new)):
        first = group[0]
        kept = [each for each in old if each in new]
        lacking = subtract(new, [*kept, *additions])
        narrower = [each for each in lacking if (each.target, each.part) == (first.target, first.part)]
        message = (
            f"Terraform does not change {_name_part(first)}. After this change, the cluster no longer needs:"
        )
        message += _list_items(group)
        if narrower:
            message += f"\n    Before you remove that, add:{_list_items(narrower)}"
        yield note("exposure" if first.is_rule else "removal", message + _explain([*group, *narrower]))


def _find_record(plan: Plan) -> list[ResourceChange]:
    """A plan with errors may lack some instances."""
    prefix = f"terraform_data.{RECORD}["
    return [] if plan.errored else [each for each in plan.resource_changes if each.address.startswith(prefix)]


def _is_deployed(record: Iterable[ResourceChange]) -> bool:
    return any(each.change.before is not None for each in record)


def _read(instances: Iterable[Any]) -> list[Requirement]:
    texts = (each["input"][REQUIREMENT] for each in instances if each)
    return [Requirement.decode(text) for text in sorted(filter(None, texts))]


def _group(requirements: Iterable[Requirement]) -> list[list[Requirement]]:
    groups: dict[tuple[str, str], list[Requirement]] = {}
    for each in requirements:
        groups.setdefault((each.target, each.part), []).append(each)
    return list(groups.values())


def _name_part(requirement: Requirement) -> str:
    names = f" ({', '.join(requirement.names)})" if requirement.names else ""
    return f"the {PARTS[requirement.part]} of {requirement.target}{names}"


def _list_items(requirements: Iterable[Requirement]) -> str:
    return "".join(INDENT + json.dumps(each.item) for each in requirements)


def _explain(requirements: Iterable[Requirement]) -> str:
    meanings = {name: meaning for each in requirements for name, meaning in each.placeholders.items()}
    return "".join(f"{INDENT}{name} is {meaning}" for name, meaning in sorted(meanings.items()))
