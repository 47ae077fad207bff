"""Predicts which pins reject a change. A pin records a value at the first apply: see `terraform/pinning.py`."""

from collections.abc import Iterator

from aether_infra.cluster.markers import ACCOUNT, HAS_SAFE_DEFAULTS, SAFE_DEFAULTS, STORED_PLAN_TIME
from aether_infra.review.finding import Finding, destructive
from aether_infra.review.plan import Plan, ResourceChange
from aether_infra.review.synthesized_stack import PinnedList, Stack


def find_pinned_values(plan: Plan, stack: Stack) -> Iterator[Finding]:
    """Yield the postconditions that fail because a value is pinned."""
    for change in plan.resource_changes:
        for check in stack.lifecycle_of(change.address).postconditions:
            if _fails(check.condition, change):
                yield destructive("refused", _fill_in(check.error_message, change), change)
        pin = stack.pinned_list_of(change.address)
        if pin and pin.argument in change.ignored and _has_disallowed_item(change, pin):
            yield destructive("refused", pin.message, change)


def _fails(condition: str, change: ResourceChange) -> bool:
    if condition == HAS_SAFE_DEFAULTS:
        return "input" in change.ignored and SAFE_DEFAULTS not in change.change.before["input"]
    return _has_new_input(change) and _decides_from_input(change)


def _has_new_input(change: ResourceChange) -> bool:
    """Whether a value differs from the pinned one. The time of the plan is not pinned."""
    if "input" not in change.ignored:
        return False
    old = change.change.before["input"]
    new = change.ignored["input"]
    if not isinstance(old, dict) or not isinstance(new, dict):
        return True
    return any(new.get(key) not in (old.get(key), STORED_PLAN_TIME) for key in {*old, *new} - {SAFE_DEFAULTS})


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
