"""Predicts which pins reject a change. A pin records a value at the first apply: see `terraform/pinning.py`."""

from __future__ import annotations

from collections.abc import Iterator

from aether_infra.cluster.markers import ACCOUNT
from aether_infra.review.finding import Finding, destructive
from aether_infra.review.plan import Plan, ResourceChange
from aether_infra.review.stack import PinnedList, Stack


def find_pinned_values(plan: Plan, stack: Stack) -> Iterator[Finding]:
    """Yield the postconditions that fail because a value is pinned."""
    for change in plan.resource_changes:
        for check in stack.lifecycle_of(change.address).postconditions:
            if "input" in change.ignored and _decides_from_input(change):
                yield destructive("refused", _fill_in(check.error_message, change), change)
        pin = stack.pinned_list_of(change.address)
        if pin and pin.argument in change.ignored and _has_disallowed_item(change, pin):
            yield destructive("refused", pin.message, change)


def _decides_from_input(change: ResourceChange) -> bool:
    """Only the provider knows which account it reaches, and a copy of another pin leaves the decision to that."""
    pinned = change.change.before["input"]
    is_copy = any(str(value).startswith("${terraform_data.") for value in pinned.values())
    return not (ACCOUNT in pinned or is_copy)


def _has_disallowed_item(change: ResourceChange, pin: PinnedList) -> bool:
    configured = change.ignored[pin.argument]
    return not set(change.change.before[pin.argument]) <= {*configured, *pin.allowed}


def _fill_in(message: str, change: ResourceChange) -> str:
    for key, value in change.change.before["input"].items():
        message = message.replace(f"${{self.output.{key}}}", f"{value}")
    return message
