"""Finds downtime on the request path: DNS records, firewall rules, listeners and workers.

Deleting a resource without a replacement is a *removal*, which the configuration asks for. Deleting it after its
replacement exists is a *handover*. If the deletion can happen first, there is downtime, reported as the kind `gap`.
"""

import re
from collections.abc import Iterator, Mapping
from enum import Enum, auto
from ipaddress import IPv4Network
from typing import Final

from aether_infra.cluster.resource_types import argument_has_role, find_role, has_role
from aether_infra.config.problems import walk
from aether_infra.review.finding import Finding, describe_deletion, destructive, note
from aether_infra.review.plan import Plan, ResourceChange

CONSEQUENCES: Final[Mapping[str, str]] = {
    "dns_record": "the name does not resolve",
    "firewall_rule": "connections are blocked",
    "listener": "the port accepts no requests",
    "listener_rule": "the cluster gets no requests for its host name",
    "workers": "no workers run",
    "certificate": "the load balancer does not have this certificate",
    "request_filter": "requests are not filtered",
}
"""The impact of a missing resource, by role."""


class Outcome(Enum):
    """What the deletion of a resource means for requests."""

    HANDOVER = auto()
    REMOVAL = auto()
    HTTPS_DISABLED = auto()
    DOWNTIME = auto()
    NOTHING_TO_SAY = auto()
    """It is harmless, or the plan does not show the order."""


def find_downtime(plan: Plan) -> Iterator[Finding]:
    """Yield the removals, handovers and downtime of a plan."""
    groups: dict[tuple[Outcome, str, str, bool], list[ResourceChange]] = {}
    for change in plan.resource_changes:
        role = find_role(change.type, CONSEQUENCES)
        if role and change.deletes and change.is_certain and not change.node_id:
            group = (_classify(plan, change), role, change.type, change.creates)
            groups.setdefault(group, []).append(change)
    for (outcome, role, _, _), changes in groups.items():
        if outcome is not Outcome.NOTHING_TO_SAY:
            yield _describe(outcome, role, changes)
    yield from _find_early_redirects(plan)
    yield from _find_new_zones(plan)


def _describe(outcome: Outcome, role: str, changes: list[ResourceChange]) -> Finding:
    """The finding for the deletion of resources that have the same type and outcome."""
    subject = describe_deletion(changes)
    consequence = CONSEQUENCES[role]
    if outcome is Outcome.HANDOVER:
        return note("handover", f"{subject}: Terraform creates the replacement first", *changes)
    if outcome is Outcome.REMOVAL:
        return note("removal", f"{subject}: afterwards, {consequence}", *changes)
    if outcome is Outcome.HTTPS_DISABLED:
        message = f"{subject}: its port switches from HTTPS to HTTP after a brief interruption"
        return note("removal", message, *changes)
    if role == "request_filter":
        return note("", f"{subject}: for a moment, {consequence}", *changes)
    message = f"{subject}: {consequence} until the replacement exists"
    if role == "workers" and not changes[0].creates:
        message += ". To avoid this, deploy with cloud.manager.keep_autoscaler = true first"
    return destructive("gap", message, *changes)


def _classify(plan: Plan, change: ResourceChange) -> Outcome:
    """The outcome of a deletion."""
    if change.creates:
        return _classify_replacement(change)
    if has_role(change.type, "workers"):
        return _classify_workers(plan, change)
    if has_role(change.type, "listener_rule") and any(
        each.is_new and has_role(each.type, "load_balancer") for each in plan.resource_changes
    ):
        return Outcome.DOWNTIME  # The nodes join the new load balancer one at a time.
    replacements = {each.address for each in plan.resource_changes if each.is_new and _overlap(change, each)}
    if not replacements:
        return Outcome.REMOVAL
    if change.deleted_after is None:
        return Outcome.NOTHING_TO_SAY
    return Outcome.HANDOVER if replacements <= change.deleted_after else Outcome.DOWNTIME


def _classify_workers(plan: Plan, change: ResourceChange) -> Outcome:
    if change.belongs_to_manager:  # On AWS, the manager's service has the same type as the workers'.
        return Outcome.NOTHING_TO_SAY
    new = (each for each in plan.resource_changes if each.is_new and each.type != "terraform_data")
    return Outcome.DOWNTIME if any(each.belongs_to_manager for each in new) else Outcome.REMOVAL


def _classify_replacement(change: ResourceChange) -> Outcome:
    if change.change.actions[0] == "create":
        return Outcome.HANDOVER
    if change.differences.get("protocol") == ("HTTPS", "HTTP"):
        return Outcome.HTTPS_DISABLED
    if change.belongs_to_manager or change.serves_management:
        return Outcome.NOTHING_TO_SAY
    return Outcome.DOWNTIME


def _overlap(old: ResourceChange, new: ResourceChange) -> bool:
    """Whether two firewall rules differ only in their CIDR ranges, and those overlap."""
    if old.type != new.type:
        return False
    before = old.change.before
    after = new.change.after
    changed = [name for name in after if name != "description" and before.get(name) != after[name]]
    if len(changed) != 1 or not argument_has_role(changed[0], "rule_cidr"):
        return False
    try:
        return IPv4Network(before[changed[0]]).overlaps(IPv4Network(after[changed[0]]))
    except KeyError, ValueError:  # The value is a security group, or is unknown until apply.
        return False


def _opens_https(plan: Plan, change: ResourceChange, redirect: ResourceChange) -> bool:
    """Whether a resource is a new listener on port 443, or a new rule that opens that port of the redirecting one."""
    if not change.is_new or not (role := find_role(change.type, ("listener", "firewall_rule"))):
        return False
    arguments = ((path.rpartition(".")[2], value) for path, value in walk(change.change.after, ""))
    if not any(f"{value}" == "443" and argument_has_role(name, "port") for name, value in arguments):
        return False
    needed = plan.dependencies.get(change.address, frozenset()) - {change.address}
    return role == "listener" or needed <= plan.dependencies_of(redirect.address)


def _starts_to_redirect(change: ResourceChange) -> bool:
    if change.change.actions != ("update",) or not has_role(change.type, "redirector"):
        return False
    # A real plan always contains the block name `redirect`, so only other occurrences count.
    before, after = (
        re.search(r"redirect(?!':)", f"{each}") for each in (change.change.before, change.change.after)
    )
    return bool(after and not before)


def _find_early_redirects(plan: Plan) -> Iterator[Finding]:
    """Yield the listeners that may redirect to HTTPS before HTTPS works."""
    for redirect in filter(_starts_to_redirect, plan.resource_changes):
        https = {each.address for each in plan.resource_changes if _opens_https(plan, each, redirect)}
        if late := sorted(https - plan.dependencies_of(redirect.address)):
            message = f"{redirect.address} may redirect to HTTPS before {late[0]} exists"
            yield destructive("gap", message, redirect)


def _find_new_zones(plan: Plan) -> Iterator[Finding]:
    """Yield the records that move to a DNS zone that is not delegated yet."""
    zones = {each.address for each in plan.resource_changes if each.creates and each.type.endswith("_zone")}
    for each in plan.resource_changes:
        if each.deletes and has_role(each.type, "dns_record") and zones & plan.dependencies_of(each.address):
            message = (
                f"{each.address} moves to a new zone: the name does not resolve until you delegate the zone"
            )
            yield destructive("gap", message, each)
