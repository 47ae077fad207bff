"""Collects the values that a plan changes, from its summaries and from its resources."""

from collections.abc import Mapping

from attrs import evolve, frozen

from aether_infra.cluster.resource_types import has_role
from aether_infra.review.edit import Edit
from aether_infra.review.plan import Plan
from aether_infra.review.summaries import SummaryChange, compare_summaries, list_private_digests
from aether_infra.review.values import ValueDescriber


@frozen
class PlanEdits:
    """The values that a plan changes."""

    shared: list[Edit]
    """What the user changed, and other values that many resources share."""
    by_address: Mapping[str, list[Edit]]
    """The changes to each resource that exists before and after."""


def find_edits(plan: Plan) -> PlanEdits:
    """Describe the values that a plan changes. A summary takes precedence over a resource that has the same value."""
    describer = ValueDescriber(list_private_digests(plan))
    by_address = {
        each.address: list(describer.list_edits(each))
        for each in plan.resource_changes
        if not has_role(each.type, "helper") and None not in (each.change.before, each.change.after)
    }
    others = [edit for edits in by_address.values() for edit in edits if edit.topic and edit.subject]
    if not plan.is_first:
        others += describer.compare_tags(plan.old_tags, plan.new_tags)
    return PlanEdits(_merge(compare_summaries(plan), others), by_address)


def _merge(summaries: list[SummaryChange], others: list[Edit]) -> list[Edit]:
    """Sort the changes to the summaries and the other edits into one list without duplicates."""
    edits: list[Edit] = []
    subjects: set[str] = set()
    for summary in summaries:
        prefix = f"{summary.cluster} " if summary.cluster and len(summaries) > 1 else ""
        for edit in summary.list_edits():
            subjects.add(edit.subject)
            edits.append(evolve(edit, subject=prefix + edit.subject))
    edits += [each for each in others if each.subject not in subjects]
    return sorted({str(each): each for each in edits}.values(), key=str)
