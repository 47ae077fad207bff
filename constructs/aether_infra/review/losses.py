"""Finds the changes in a plan that lose data, an address, the network or deletion protection."""

import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Any, Final

from aether_infra.cluster.markers import MANAGEMENT, MANAGER
from aether_infra.cluster.resource_types import argument_has_role, find_role, has_role
from aether_infra.review.capacity_changes import find_capacity_drops
from aether_infra.review.database_changes import is_restore, review_databases
from aether_infra.review.dns_changes import review_dns
from aether_infra.review.downtime import find_downtime
from aether_infra.review.exposure_changes import find_wider_lists
from aether_infra.review.finding import Finding, describe_deletion, destructive, note
from aether_infra.review.permissions import find_revoked_secrets
from aether_infra.review.plan import PROTECTED, Plan, ResourceChange, find_attribute
from aether_infra.review.quorum_changes import find_retired_nodes, review_core_nodes
from aether_infra.review.requirement_changes import review_requirements
from aether_infra.review.summaries import find_dropped_workers

LOSSES: Final[Mapping[str, tuple[str, str]]] = {
    "cluster": ("cluster", "all nodes and other workloads in the cluster"),
    "node_data": ("data", "the nodes' data"),
    "database": ("data", "all data in the database"),
    "container": ("data", "all resources inside"),
    "registry": ("data", "all images"),
    "logs": ("data", "all logs"),
    "encryption_key": ("data", "access to the encrypted data"),
    "network": ("network", "the whole network"),
    "subnet": ("network", "the private IP addresses"),
    "data_access": ("network", "access to the nodes' data"),
    "ip_address": ("address", "an IP address"),
    "load_balancer": ("address", "the load balancer's address"),
    "dns_zone": ("address", "the zone's name servers"),
}
"""The kind of finding and what is lost when a resource is deleted, by its role."""
PROTECTION: Final = re.compile(
    r"(?:enable_)?deletion_protection(?:_enabled)?|disable_api_(?:stop|termination)"
)
"""Arguments that prevent deletion while they are true."""
DELETION: Final = ("force_delete", "force_destroy")
"""Arguments that prevent deletion while they are false."""
BUNDLE_STORE: Final = re.compile(r"_bundle_[0-9A-F]{8}$")


def review_plan(plan: Plan) -> Iterator[Finding]:
    """Yield all findings for a real or predicted plan."""
    yield from review_core_nodes(plan)
    yield from _review_resources(plan)
    yield from review_databases(plan)
    yield from _find_kept_values(plan)
    yield from find_dropped_workers(plan)
    yield from find_wider_lists(plan)
    yield from review_requirements(plan)
    yield from find_capacity_drops(plan)
    yield from find_downtime(plan)
    yield from review_dns(plan)
    yield from find_revoked_secrets(plan)
    yield from _review_protection(plan)


def _review_resources(plan: Plan) -> Iterator[Finding]:
    """Yield what each deletion or update loses. Deletions of the same type share a finding."""
    retired = find_retired_nodes(plan)
    retiring = find_retired_nodes(plan, after_apply=True)
    deleted: dict[tuple[str, bool], list[ResourceChange]] = {}
    for each in plan.resource_changes:
        if each.deletes and each.role in {MANAGER, MANAGEMENT}:
            yield from _review_optional_part(each)
        elif _loses_load_balancer(each):
            message = f"{each.address} gives up its load balancer: you lose its address"
            yield destructive("address", message, each)
        elif each.deletes and each.node_id not in retired and not (_stores_bundles(each) or is_restore(each)):
            deleted.setdefault((each.type, each.creates), []).append(each)
        elif each.change.actions == ("update",) and each.node_id not in retiring:
            yield from _review_update(each)
    for changes in deleted.values():
        yield from _review_deletions(plan, changes)


def _stores_bundles(change: ResourceChange) -> bool:
    """Whether a bucket holds only bundles, which the stack uploads again wherever it needs them."""
    return bool(BUNDLE_STORE.search(change.address) and change.change.before.get("force_destroy"))


def _review_optional_part(change: ResourceChange) -> Iterator[Finding]:
    """Yield what is lost with a resource of the runtime manager, or of the way to the management API."""
    role = find_role(change.type, LOSSES)
    if role and change.serves_management:
        yield note(
            "removal", f"{change.address} is deleted: the management API loses its current address", change
        )
    elif role and LOSSES[role][0] == "data":
        yield note("removal", f"{change.address} is deleted with the runtime manager's history", change)


def _loses_load_balancer(change: ResourceChange) -> bool:
    """Whether a Kubernetes Service for applications loses its load balancer."""
    old, new = (
        find_attribute(each, ["spec", "0", "type"]) for each in (change.change.before, change.change.after)
    )
    return not change.role and old == "LoadBalancer" and (change.deletes or new != old)


def _review_deletions(plan: Plan, changes: list[ResourceChange]) -> Iterator[Finding]:
    """Yield what is lost when these resources, all of one type, are deleted or replaced."""
    type_ = changes[0].type
    subject = describe_deletion(changes)
    if has_role(type_, "route_target") and all(_is_rerouted(plan, each) for each in changes):
        yield note("handover", f"{subject}: egress traffic is rerouted first", *changes)
    elif role := find_role(type_, LOSSES):
        kind, loss = LOSSES[role]
        yield destructive(kind, f"{subject}: you lose {loss}", *changes)
    elif not any(each.is_certain for each in changes):
        yield note("", f"{subject} only if a data source returns a new value: see the real plan", *changes)
    elif has_role(type_, "egress") and any(each.change.actions[0] == "delete" for each in changes):
        message = f"{subject}: the nodes may lose connectivity outside their subnets during the apply"
        yield destructive("network", message, *changes)


def _is_rerouted(plan: Plan, change: ResourceChange) -> bool:
    """Whether the routes point elsewhere before a resource is deleted."""
    routes = [each for each in plan.resource_changes if has_role(each.type, "route") and each.differences]
    if change.creates or not routes or any(each.deletes for each in routes):
        return False
    return change.deleted_after is None or _come_first(routes, change.deleted_after)


def _come_first(routes: list[ResourceChange], earlier: frozenset[str]) -> bool:
    """Whether some of the changed routes, and all new ones, are among the earlier changes."""
    new = {each.address for each in routes if each.is_new}
    return new <= earlier and any(each.address in earlier for each in routes)


def _find_kept_values(plan: Plan) -> Iterator[Finding]:
    """Yield the removed arguments that stay in effect, such as a key that still encrypts the data."""
    for each in plan.resource_changes:
        if each.kept:
            names = ", ".join(sorted(each.kept))
            yield note("deferred", f"{each.address} keeps its {names}: the provider cannot remove it", each)


def _review_protection(plan: Plan) -> Iterator[Finding]:
    """Yield a finding if Terraform rejects the plan, or if protection is removed or not yet in effect."""
    deleted = [each for each in plan.resource_changes if each.deletes]
    if guards := [each.address for each in deleted if each.prevent_destroy]:
        yield _describe_refusal(guards)
    elif plan.errored:
        message = "Terraform rejects this plan, so it is incomplete: see the errors of terraform plan"
        yield destructive("refused", message)
    elif removed := [each for each in deleted if each.address.startswith(PROTECTED)]:
        yield destructive("protection", "the cluster is no longer protected against deletion", *removed)
    elif exposed := _find_not_yet_protected(plan):
        message = (
            "cloud.protect = true takes effect only after one complete apply, so Terraform will not block the deletion "
            f"of {len(exposed)} resources that it covers. Deploy it without other changes first"
        )
        yield destructive("protection", message, *exposed)


def _describe_refusal(guards: list[str]) -> Finding:
    blocked = tuple(map(_protected_address, guards))
    message = (
        f"Terraform rejects this plan because cloud.protect covers {', '.join(blocked)}. To accept the loss, set "
        "cloud.protect = false for this deployment. If a resource was deleted outside Terraform, run "
        f"terraform state rm {shlex.join(guards)} in the stack's directory"
    )
    return Finding(kind="refused", message=message, addresses=blocked)


def _find_not_yet_protected(plan: Plan) -> list[ResourceChange]:
    """The deletions that Terraform would reject if the plan's protection were already in the state."""
    guards = [each for each in plan.resource_changes if each.address.startswith(PROTECTED)]
    new = {_protected_address(each.address) for each in guards if each.is_new}
    is_first_apply = bool(guards) and len(new) == len(guards)
    return [
        each
        for each in plan.resource_changes
        if each.deletes and each.action_reason != "replace_because_tainted"
        if each.address in new or (is_first_apply and find_role(each.type, LOSSES))
    ]


def _protected_address(address: str) -> str:
    """The address of the resource that an instance of `terraform_data.protected` guards."""
    return address.removeprefix(PROTECTED).removesuffix('"]')


def _review_update(change: ResourceChange) -> Iterator[Finding]:
    """Yield the in-place updates that disable deletion protection or shrink a disk."""
    is_disk = re.search("disk|volume", change.type)
    for name, (old, new) in change.differences.items():
        if (PROTECTION.fullmatch(name) and old is True) or (name in DELETION and new is True):
            message = f"{change.address} is no longer protected against deletion ({name})"
            yield destructive("protection", message, change)
        if is_disk and argument_has_role(name, "disk_size") and _is_smaller(old, new):
            yield destructive("refused", f"{change.address} cannot shrink from {old} to {new} GiB", change)


def _is_smaller(old: Any, new: Any) -> bool:
    """Whether a size decreases. Some providers store sizes as strings."""
    return all(f"{each}".isdigit() for each in (old, new)) and int(new) < int(old)
