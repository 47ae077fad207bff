"""Finds the changes to DNS records that can affect other certificates, or stop a name from resolving."""

import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Any, Final

from aether_infra.cluster.resource_types import has_role
from aether_infra.review.finding import Finding, destructive, note
from aether_infra.review.plan import Plan, ResourceChange
from aether_infra.review.summaries import compare_summaries

VALIDATION_VALUE: Final = re.compile(r"\.acm-validations\.|\.domain_validation_options\b")
"""The value of a record that validates ACM certificates: in a state, and as an expression in a predicted plan."""
ZONE_ROLE: Final = "cloud.aws.hosted_zone_role_arn"


def is_validation_record(address: str, attributes: Mapping[str, Any] | None) -> bool:
    """Whether a resource is the record with which ACM renews all of an account's certificates for a name."""
    is_record = has_role(address.partition(".")[0], "dns_record")
    return is_record and bool(VALIDATION_VALUE.search(f"{(attributes or {}).get('records')}"))


def list_deleted_validation_records(plan: Plan) -> list[ResourceChange]:
    """The validation records that a plan deletes or replaces."""
    deleted = (each for each in plan.resource_changes if each.deletes and each.is_certain)
    return [each for each in deleted if is_validation_record(each.address, each.change.before)]


def review_dns(plan: Plan) -> Iterator[Finding]:
    """Yield the findings for the DNS records of a plan."""
    if shared := list_deleted_validation_records(plan):
        message = (
            "Terraform deletes a validation record, without which ACM cannot renew the account's other certificates "
            "for that name or its wildcard. aether-infra deploy keeps the record. With other tools, first run "
            f"terraform state rm {shlex.join(each.address for each in shared)} in the stack's directory"
        )
        yield note("shared", message, *shared)
    records = [each for each in plan.resource_changes if has_role(each.type, "dns_record")]
    for old in records:
        if old.deletes and old.is_certain and old not in shared:
            yield from _review_deletion(old, records)
    yield from _review_zone_role(plan)


def _review_zone_role(plan: Plan) -> Iterator[Finding]:
    """A plan does not show which provider has created a record, and its refresh forgets one that it cannot find."""
    for change in compare_summaries(plan):
        had_records = "cloud.domain" in change.before and "cloud.aws.manage_dns" not in change.before
        if had_records and any(each.subject == ZONE_ROLE for each in change.list_edits()):
            message = (
                f"{ZONE_ROLE} changes. If the hosted zones were in another account, Terraform can no longer delete "
                "the cluster's records there. Delete them yourself once the names resolve through the new zones"
            )
            yield note("deferred", message)


def _review_deletion(old: ResourceChange, records: list[ResourceChange]) -> Iterator[Finding]:
    before = old.change.before
    is_handover = old.change.actions[0] == "create"  # Otherwise, `downtime.py` blocks the change.
    if is_handover and "zone_id" in old.differences and "name" not in old.differences:
        message = f"{old.address} moves to another zone: its name resolves only if that zone is delegated"
        yield note("handover", message, old)
    for new in records:
        if new is not old and new.creates and _is_same_record(before, new.change.after):
            message = (
                f"{before['name']} moves from {old.address} to {new.address}, and Terraform may create the record "
                "before it deletes it. Remove the name in one deployment, and add it in the next"
            )
            yield destructive("gap", message, old, new)


def _is_same_record(old: Mapping[str, Any], new: Mapping[str, Any]) -> bool:
    """Whether two Route 53 aliases have one name. A predicted plan cannot tell whether two searches find one zone."""
    if not (old.get("alias") and new.get("alias")) or old.get("name") != new.get("name"):
        return False
    zones = {f"{each.get('zone_id')}" for each in (old, new)}
    return len(zones) == 1 or all(each.startswith("${") for each in zones)
