"""Predicts which pins reject a change. A pin records a value at the first apply: see `terraform/pinning.py`."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Final

from aether_infra.cluster.markers import ACCOUNT
from aether_infra.review.finding import Finding, destructive
from aether_infra.review.plan import Plan, ResourceChange
from aether_infra.review.stack import Stack

SUBSET: Final = re.compile(r"\$\{length\(setsubtract\(self\.(?P<argument>\w+),")


def find_pinned_values(plan: Plan, stack: Stack) -> Iterator[Finding]:
    """Yield the postconditions that fail because a value is pinned."""
    for change in plan.resource_changes:
        if not change.ignored:
            continue
        for check in stack.lifecycle_of(change.address).postconditions:
            if _fails(check.condition, change):
                yield destructive("refused", _fill_in(check.error_message, change), change)


def _fill_in(message: str, change: ResourceChange) -> str:
    for key, value in change.change.before.get("input", {}).items():
        message = message.replace(f"${{self.output.{key}}}", f"{value}")
    return message


def _fails(condition: str, change: ResourceChange) -> bool:
    """Whether a postcondition fails. That of a pin does if its configured input differs from the recorded one."""
    pinned = change.change.before
    if "input" in change.ignored:
        # Only the provider knows which account it reaches, and a copy of another pin leaves the decision to that.
        is_copy = any(str(value).startswith("${terraform_data.") for value in pinned["input"].values())
        return not (ACCOUNT in pinned["input"] or is_copy)
    if found := SUBSET.match(condition):
        # The condition can allow more than the argument lists, as for a node group that spans several zones.
        name = found["argument"]
        unlisted = set(pinned[name]) - set(change.ignored.get(name, pinned[name]))
        return any(str(each).strip("${}") not in condition for each in unlisted)
    return False
