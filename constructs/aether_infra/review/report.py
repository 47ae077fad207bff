"""Writes the report on a plan: the counts, what the operator changed, the affected resources, and the findings."""

import re
import textwrap
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from attrs import frozen

from aether_infra.cluster.resource_types import has_role
from aether_infra.review.changes import Review
from aether_infra.review.edit import Edit, remove_hashes
from aether_infra.review.exposure_changes import describe_exposure
from aether_infra.review.finding import Finding
from aether_infra.review.plan import UNKNOWN, ResourceChange, list_changes
from aether_infra.review.plan_edits import find_edits


@frozen
class Action:
    """How the report writes an action."""

    symbol: str
    verb: str


ACTIONS: Final[Mapping[tuple[str, ...], Action]] = {
    ("create",): Action("+", "create"),
    ("update",): Action("~", "update"),
    ("delete", "create"): Action("-/+", "replace"),
    ("create", "delete"): Action("+/-", "replace"),
    ("delete",): Action("-", "delete"),
    ("create", "forget"): Action("+", "create"),  # The previous object is kept, but is no longer managed.
}
MAX_LISTED: Final = 5
"""More resources than this are only counted, if nothing but their tags changes."""
WIDTH: Final = 110
NODE_NUMBER: Final = re.compile(r"(?<=node-)\d+|(?<=bundle_part-)\d+")
"""The number of a core node, or of a part of the bundle."""


@frozen(kw_only=True)
class _Entry:
    """What the report says about a resource."""

    symbol: str
    pattern: str
    """The address, with `*` for the number of a core node."""
    details: tuple[str, ...]

    @property
    def changes_only_tags(self) -> bool:
        return self.symbol == "~" and self.details == ("tags",)

    def format(self, addresses: Sequence[str]) -> list[str]:
        """The lines for the resources that share this entry."""
        found = (number for each in addresses for number in NODE_NUMBER.findall(each)[:1])
        numbers = ",".join(sorted(found, key=int))
        label = self.pattern.replace("*", f"{{{numbers}}}", 1) if len(addresses) > 1 else addresses[0]
        heading = f"  {self.symbol:<3} {label}"
        line = f"{heading}: {', '.join(self.details)}".removesuffix(": ")
        if len(line) <= WIDTH or not any(": " in each for each in self.details):
            return [line]
        return [heading, *(f"        {each}" for each in self.details)]


def describe_review(name: str, review: Review) -> list[str]:
    """The lines of the report on one stack. They can contain control characters from the configuration."""
    plan = review.plan
    changes = list_changes(plan)
    shown = [each for each in changes if not has_role(each.type, "helper")]
    edits = find_edits(plan)
    lines = [f"{name}: {_count(shown, len(changes) - len(shown))}".removeprefix(": ")]
    lines += [f"  {each}" for each in edits.shared]
    if plan.is_first:
        lines += _summarize(shown)
    else:
        lines += _list_resources(shown, edits.by_address, review.findings)
    lines += [f"  {each.label}: {each.message}" for each in review.findings]
    return lines


def _count(changes: Sequence[ResourceChange], helpers: int) -> str:
    counts = Counter(ACTIONS[each.change.actions].verb for each in changes)
    verbs = dict.fromkeys(each.verb for each in ACTIONS.values() if counts[each.verb])
    text = ", ".join(f"{counts[verb]} to {verb}" for verb in verbs)
    if not helpers:
        return text or "no changes"
    others = "1 helper resource" if helpers == 1 else f"{helpers} helper resources"
    return f"{text} (and {others})" if text else f"no changes, except to {others}"


def _summarize(changes: Sequence[ResourceChange]) -> list[str]:
    """Count the resources of a new stack by type."""
    counts = sorted(Counter(each.type for each in changes).items())
    text = ", ".join(f"{count}\0{type_}" for type_, count in counts)  # A line must not break after a count.
    lines = textwrap.wrap(text, WIDTH, initial_indent="  +   ", subsequent_indent="      ")
    return [line.replace("\0", " ") for line in lines]


def _list_resources(
    changes: Sequence[ResourceChange], edits: Mapping[str, list[Edit]], findings: Iterable[Finding]
) -> Iterator[str]:
    """List the changed resources. Those of different core nodes share a line if they change in the same way."""
    unknown = {address for each in findings if each.effect == "unknown" for address in each.addresses}
    groups: dict[_Entry, list[str]] = {}
    for each in sorted(changes, key=lambda each: each.address):
        address = remove_hashes(each.address)
        entry = _Entry(
            symbol="?" if each.address in unknown else ACTIONS[each.change.actions].symbol,
            pattern=NODE_NUMBER.sub("*", address, 1),
            details=_list_details(each, edits.get(each.address, ())),
        )
        groups.setdefault(entry, []).append(address)
    yield from _format_groups(groups)


def _format_groups(groups: dict[_Entry, list[str]]) -> Iterator[str]:
    tagged = [entry for entry in groups if entry.changes_only_tags]
    if len(tagged) > MAX_LISTED:
        yield f"  ~   {sum(len(groups.pop(entry)) for entry in tagged)} resources: tags"
    for entry, addresses in groups.items():
        yield from entry.format(addresses)


def _list_details(change: ResourceChange, edits: Sequence[Edit]) -> tuple[str, ...]:
    """The topics of the shared values that change in a resource, and then its own values."""
    topics = sorted({each.topic for each in edits if each.topic})
    own = [str(each) for each in edits if not each.topic]
    return tuple([*topics, *own] or _identify(change))


def _identify(change: ResourceChange) -> list[str]:
    """Who can connect through a resource that is created or deleted; otherwise its changed arguments."""
    if change.creates != change.deletes:
        return describe_exposure(change)
    return [
        name
        for name, (old, new) in change.differences.items()
        if (old or new) and not (change.creates and new == UNKNOWN)
    ]
