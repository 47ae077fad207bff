"""Keeps a deployment from taking the requests of another service on a shared listener."""

from collections.abc import Sequence
from typing import Any, Final

from aether_infra.messages.progress import report
from aether_infra.provisioning import refusals
from aether_infra.remote.executables import AccessError
from aether_infra.remote.preflight import Preflight
from aether_infra.review.plan import Plan

ROUTING_ATTRIBUTES: Final = frozenset({"condition", "listener_arn", "priority"})
"""Other changes move no request, so they stay possible while two clusters have one host name."""


def check_host_name(
    preflight: Preflight[Any], plan: Plan, *, plan_only: bool, accepted: Sequence[str]
) -> None:
    """Block a plan whose new or changed listener rule has the host name of another service.

    With `plan_only`, rules that cannot be read only cause a warning.
    """
    section = preflight.section
    for rule in plan.resource_changes:
        if rule.type != preflight.listener_rule_type or not section.shares_load_balancer:
            continue
        if not rule.change.after or ROUTING_ATTRIBUTES.isdisjoint(rule.differences):
            continue
        deployed = rule.change.before or {}
        try:
            conflict = preflight.find_rule_conflict(deployed.get("arn"), rule.change.after.get("priority"))
        except AccessError as error:
            if not plan_only:
                raise refusals.listener_rules_unknown(section, error.message, accepted) from None
            report(f"warning: deploy will stop unless it can read the listener's rules: {error.message}")
            return
        if conflict:
            raise refusals.host_name_taken(section, conflict, accepted)
