"""Finds the changes during which fewer workers serve."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, Final

from aether_infra.cluster.resource_types import argument_has_role, find_role, has_role
from aether_infra.config.summary import WORKER_SCRIPTS
from aether_infra.messages.plural import count
from aether_infra.review.finding import Finding, note
from aether_infra.review.plan import Plan, ResourceChange

WORKER_GROUP: Final = re.compile(r"_workers_[0-9A-F]{8}(\[0])?$")
"""The id of the workers' resource on every compute type. Core nodes and a team's own resources can have its type."""
UPDATES: Final[Mapping[str, str]] = {
    "workers_one_by_one": "capacity drops by one worker while they restart, for a minute or two each",
    "workers_in_batches": (
        "capacity drops by a fifth of the workers, and at least one, while they restart, for a few minutes per batch"
    ),
    "workers_unchecked": (
        "the cloud replaces the workers without checking that the new ones serve, so capacity can drop to that of "
        "the core nodes for about five minutes"
    ),
}
"""What a new template costs, by role. The other groups keep a worker until its successor serves."""


def find_capacity_drops(plan: Plan) -> Iterator[Finding]:
    """Yield a warning for each group that cannot keep its workers."""
    if not _keeps_standalone_workers(plan):
        return
    is_managed = any(each.belongs_to_manager and each.change.after for each in plan.resource_changes)
    for change in plan.resource_changes:
        if not WORKER_GROUP.search(change.address) or not change.is_certain:
            continue
        running = _count_running(change)
        if running == 0 or (running is None and is_managed):  # The manager's workers are in no group.
            continue
        if message := _describe(change, running):
            yield note("capacity", message, change)


def _keeps_standalone_workers(plan: Plan) -> bool:
    return any(
        WORKER_SCRIPTS in summary and WORKER_SCRIPTS in plan.outputs.old_summaries.get(name, {})
        for name, summary in plan.outputs.new_summaries.items()
    )


def _describe(change: ResourceChange, running: int | None) -> str:
    role = find_role(change.type, UPDATES)
    if change.deletes and change.creates and (role or has_role(change.type, "workers")):
        return _describe_replacement(change, running)
    has_new_template = any(argument_has_role(name, "worker_template") for name in change.differences)
    return UPDATES[role] if role and has_new_template and change.change.actions == ("update",) else ""


def _describe_replacement(change: ResourceChange, running: int | None) -> str:
    # A prediction keeps the old count, which Terraform ignores only in an update.
    initial = _read_count(change.new_block.arguments or change.change.after)
    if running is not None and initial is not None and initial >= running:
        return ""
    before = "" if running is None else f" from {running}"
    after = "its minimum" if initial is None else count(initial, "worker")
    return (
        f"the workers' group is replaced, so capacity drops{before} to {after}. The autoscaler can then take ten "
        "minutes for each doubling. To avoid that, raise min_nodes to the current number of nodes for this deployment"
    )


def _count_running(change: ResourceChange) -> int | None:
    """Only a real plan knows what the autoscaler has done."""
    return None if change.old_block.arguments else _read_count(change.change.before)


def _read_count(attributes: Mapping[str, Any] | None) -> int | None:
    counts = (value for name, value in (attributes or {}).items() if argument_has_role(name, "worker_count"))
    return next((each for each in counts if isinstance(each, int)), None)
