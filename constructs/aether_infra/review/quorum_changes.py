"""Finds which core nodes a plan stops or restarts, and whether the quorum survives."""

import re
from collections.abc import Iterator
from itertools import pairwise
from shlex import quote
from typing import Final

from aether_infra.cluster.markers import PROTECTED_SINCE, RELEASE_SINCE, RETIRING
from aether_infra.cluster.membership import quorum_of
from aether_infra.cluster.resource_types import argument_has_role, core_node_types, has_role
from aether_infra.cluster.tags import SPOT_POOL, SYSTEM_POOL, find_pool_label
from aether_infra.config.summary import RELEASE
from aether_infra.review.finding import Effect, Finding, describe_deletion, destructive, note
from aether_infra.review.plan import Plan, ResourceChange, find_attribute
from aether_infra.review.summaries import compare_summaries

HOW_TO_SHRINK: Final = (
    ". To remove core nodes, deploy with cloud.retiring_nodes = 2 first (see `aether-infra docs scale`)"
)


def find_retired_nodes(plan: Plan, *, after_apply: bool = False) -> frozenset[str]:
    """IDs of the core nodes that are ready to be deleted, before or after the plan is applied."""
    changes = (each.change for each in plan.resource_changes if each.address == f"terraform_data.{RETIRING}")
    state = next((each.after if after_apply else each.before for each in changes), None)
    return frozenset(find_attribute(state, ["input", "node_ids"]) or ())


def review_core_nodes(plan: Plan) -> Iterator[Finding]:
    """Yield the findings about core nodes, on any compute type."""
    findings = list(_review_changes(plan))
    if not changes_release(plan):
        yield from findings
        return
    restarts = [each for each in findings if each.effect == "restart"]
    yield from (each for each in findings if each not in restarts)
    message = (
        "the new nodes cannot join those that run now, because the release of Aether or its supervisor changes. The "
        "whole cluster restarts, and the applications are down until you deploy them again: see `aether-infra docs rc4`"
    )
    addresses = tuple(address for each in restarts for address in each.addresses)
    yield Finding(kind="quorum", message=message, addresses=addresses)


def changes_release(plan: Plan) -> bool:
    """Whether a plan changes the release of a cluster that exists."""
    if any(
        each.before and each.before.get(RELEASE) != each.after.get(RELEASE)
        for each in compare_summaries(plan)
    ):
        return True
    # A plan that `terraform/release_guard.py` has rejected has no summaries.
    protected = _find_owners(plan, PROTECTED_SINCE, creates=False)
    return bool(protected & _find_owners(plan, RELEASE_SINCE, creates=True))


def _find_owners(plan: Plan, key: str, *, creates: bool) -> set[str]:
    """The start of the addresses of each cluster that has a new, or an existing, resource of the release guard."""
    return {
        re.sub(r"(?:protected|release)-since\w*$", "", each.address)
        for each in plan.resource_changes
        if each.type == "terraform_data"
        and each.creates == creates
        and isinstance(values := find_attribute(each.change.after, ["input"]), dict)
        and key in values
    }


def _review_changes(plan: Plan) -> Iterator[Finding]:
    retired = find_retired_nodes(plan)
    existing = [each for each in plan.resource_changes if each.change.before is not None]
    nodes = [each for each in existing if each.type in core_node_types() and each.node_id]
    yield from _review_deleted_nodes(nodes, retired)
    yield from _find_restarts(plan, [each for each in nodes if not each.deletes])
    yield from _review_kubernetes(existing, retired)


def _review_deleted_nodes(nodes: list[ResourceChange], retired: frozenset[str]) -> Iterator[Finding]:
    leaving = [each for each in nodes if each.node_id in retired and each.deletes]
    if leaving:
        message = f"retired core nodes are deleted with their copies of the data: {_list_ids(leaving)}"
        yield note("removal", message, *leaving)
    yield from _find_stops([each for each in nodes if each not in leaving])


def _review_kubernetes(existing: list[ResourceChange], retired: frozenset[str]) -> Iterator[Finding]:
    for each in existing:
        if has_role(each.type, "stateful_set"):
            yield from _review_stateful_set(each, len(retired))
        elif has_role(each.type, "node_pool"):
            yield from _review_node_pool(each)


def _list_ids(nodes: list[ResourceChange]) -> str:
    return ", ".join(each.node_id or "" for each in nodes)


def _find_stops(nodes: list[ResourceChange]) -> Iterator[Finding]:
    """Yield a finding if the VMs or services of too many core nodes are deleted at once."""
    stopped = [each for each in nodes if each.deletes]
    left = len(nodes) - len(stopped)
    quorum = quorum_of(len(nodes))
    if (stopped and left < quorum) or len(stopped) > 1:
        message = f"{len(stopped)} of {len(nodes)} core nodes stop at the same time, which leaves {left}"
        message += f"; the quorum is {quorum}" if left < quorum else f" for a quorum of {quorum}"
        shrinks = left and not any(each.creates for each in stopped)
        yield destructive("quorum", message + (HOW_TO_SHRINK if shrinks else ""), *stopped)


def _find_restarts(plan: Plan, nodes: list[ResourceChange]) -> Iterator[Finding]:
    """Yield how the VMs or services of the remaining core nodes get their new settings."""
    updated = {
        each.node_id
        for each in plan.resource_changes
        if each.deletes and has_role(each.type, "settings_delivery")
    }
    restarted = [
        each
        for each in nodes
        if each.node_id in updated or each.differences.keys() & core_node_types()[each.type]
    ]
    if restarted:
        yield _describe_restarts(plan, restarted)
    yield from _find_outdated(nodes, delivers_settings=bool(updated))


def _describe_restarts(plan: Plan, restarted: list[ResourceChange]) -> Finding:
    is_rolling = all(
        before in plan.dependencies_of(after) or after in plan.dependencies_of(before)
        for before, after in pairwise(each.address for each in restarted)
    )
    if not is_rolling:
        commands = ", ".join(f"`terraform apply -target={quote(each.address)}`" for each in restarted)
        message = (
            f"{_list_ids(restarted)} restart at the same time. Instead, synthesize the stack, and run these "
            f"commands in its directory. After each, wait until `aether-infra status` succeeds: {commands}"
        )
        return destructive("quorum", message, *restarted)
    verb = "restart one at a time" if len(restarted) > 1 else "restarts"
    return note("restart", f"{_list_ids(restarted)} {verb}", *restarted)


def _find_outdated(nodes: list[ResourceChange], *, delivers_settings: bool) -> Iterator[Finding]:
    """Yield the changes that running VMs ignore. New user data does not count if the plan delivers its settings."""
    ignored = {name for each in nodes for name in each.ignored}
    deferred = {name for name in ignored if not (delivers_settings and argument_has_role(name, "user_data"))}
    if outdated := [each for each in nodes if deferred & each.ignored.keys()]:
        names = ", ".join(sorted(deferred))
        message = f"{_list_ids(outdated)}: the change to {names} takes effect only when you replace the VMs"
        yield note("deferred", message, *outdated)


def _review_stateful_set(change: ResourceChange, retired: int) -> Iterator[Finding]:
    """Yield what happens to the pods of a StatefulSet, the last `retired` of which may be deleted."""
    if change.deletes:
        message = f"{describe_deletion([change])}: all core nodes stop at the same time"
        yield destructive("quorum", message, change)
        return
    old, new = (
        find_attribute(each, ["spec", "0"]) or {} for each in (change.change.before, change.change.after)
    )
    stopped = int(old.get("replicas") or 0) - int(new.get("replicas") or 0)
    if stopped > retired:
        message = f"{stopped} of {old['replicas']} core nodes stop at the same time{HOW_TO_SHRINK}"
        yield destructive("quorum", message, change)
    elif stopped > 0:
        yield note("removal", f"{stopped} retired core nodes are deleted", change)
    if old.get("template") != new.get("template"):
        yield note("restart", "the core nodes restart one at a time", change)
    if change.ignored:
        message = "existing volumes keep their storage class and size: expand them with `kubectl edit pvc`"
        yield note("deferred", message, change)


def _review_node_pool(change: ResourceChange) -> Iterator[Finding]:
    """Yield what happens to the pods in a node pool."""
    purpose = find_pool_label(change.change.before)
    has_core_nodes = purpose not in {SPOT_POOL, SYSTEM_POOL}
    subject = describe_deletion([change])
    effect: Effect = "restart" if has_core_nodes else "handover"
    # Only a drain respects the core nodes' disruption budget.
    moves_pods_safely = has_role(change.type, "drained_node_pool") or not has_core_nodes
    if not change.deletes:
        if any(argument_has_role(name, "node_pool_template") for name in change.differences):
            yield note(
                effect, f"{change.address} replaces its nodes a few at a time, and their pods restart", change
            )
    elif purpose == SPOT_POOL and not change.creates:
        message = f"{subject}: deploy the workload stack first to move the workers off it"
        yield note("removal", message, change)
    elif change.change.actions[0] == "create" and moves_pods_safely:
        yield note(effect, f"{subject}: its pods move to the new node pool", change)
    else:
        yield destructive("quorum" if has_core_nodes else "gap", f"{subject}: all its pods restart", change)
