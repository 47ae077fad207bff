"""Stops a deployment that needs more from existing roles or security groups, until that is known to be in place."""

from collections.abc import Sequence
from typing import Any

from aether_infra.messages.progress import report
from aether_infra.provisioning import refusals
from aether_infra.remote.preflight import Preflight
from aether_infra.review.plan import Plan
from aether_infra.review.requirement_changes import describe_additions, list_additions


def check_requirements(
    preflight: Preflight[Any], plan: Plan, *, plan_only: bool, accepted: Sequence[str]
) -> None:
    """Read whether the additions that a plan needs have been made.

    Args:
        preflight: reads the roles and groups.
        plan: the plan.
        plan_only: whether to warn instead. A pull request is reviewed before the administrators act.
        accepted: the confirmations that the operator has already given, which the remedy must repeat.
    """
    if not (additions := list_additions(plan)):
        return
    report("checking the existing roles and security groups")
    unmet = preflight.find_unmet(additions)
    if not unmet.requirements:
        report("the existing roles and security groups already allow what this change needs")
    elif plan_only:
        report("warning: deploy will stop until it finds those additions, or gets --allow-new-requirements")
    else:
        missing = describe_additions(unmet.requirements)
        raise refusals.requirements_unmet(preflight.section, missing, unmet.failures, accepted)
