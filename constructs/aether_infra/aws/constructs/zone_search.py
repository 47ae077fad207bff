"""Finds the Route 53 zone of a host name, and warns of zones that would keep clients from resolving the name.

The checks use only what the stack reads anyway. A data source inside a `check` block is read again in every apply, so
no plan would be empty. `doctor` makes the further lookups.
"""

from typing import Final

from cdktf import TerraformIterator, TerraformLocal, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.data_aws_route53_zone import DataAwsRoute53Zone
from cdktf_cdktf_provider_aws.data_aws_route53_zones import DataAwsRoute53Zones
from cdktf_cdktf_provider_aws.route53_record import Route53Record
from constructs import Construct

from aether_infra.cluster.markers import PLAN_TIME, STORED_PLAN_TIME
from aether_infra.terraform.argument_checks import to_operand
from aether_infra.terraform.builtin import DataResource, ListCheck
from aether_infra.terraform.component import is_own_stack
from aether_infra.terraform.tree import stack_of

KEYS: Final = {
    "zone_id": "hosted_zone_id",
    "private_zone_id": "private_hosted_zone_id",
    "additional_zone_ids": "additional_hosted_zone_ids",
}
"""The key of `[cloud.aws]` for each argument of `Domain`."""


def name_setting(scope: Construct, argument: str) -> str:
    """Return the name by which a stack's user sets an argument of `Domain`: a key, or the argument itself."""
    return KEYS[argument] if is_own_stack(stack_of(scope)) else f"{argument}="


class ZoneSearch:
    """Reads every zone of the account once, for all host names of a `Domain`."""

    def __init__(self, scope: Construct) -> None:
        self._scope = scope
        every = TerraformIterator.from_list(DataAwsRoute53Zones(scope, "zones").ids)
        zone_id = Token.as_string(every.value)
        self._zones = DataAwsRoute53Zone(scope, "every-zone", for_each=every, zone_id=zone_id).fqn

    def find(self, host_name: str, *, prefix: str = "", warns_of_private_zones: bool) -> str:
        """The id of the public zone whose name is the longest suffix of a host name.

        Args:
            host_name: the host name.
            prefix: the start of the new construct ids.
            warns_of_private_zones: whether plans warn if a private zone also contains the name.
        """
        host = to_operand(self._scope, f"{prefix}host-name", host_name)
        contains_host = (
            f'endswith(format(".%s.", trimsuffix({host}, ".")), format(".%s.", trimsuffix(zone.name, ".")))'
        )
        if warns_of_private_zones:
            self._warn_of_private_zones(f"{prefix}private-zones", host, contains_host)
        names = TerraformLocal(
            self._scope,
            f"{prefix}zone-names",
            f'${{[for zone in {self._zones} : trimsuffix(zone.name, ".") if !zone.private_zone && {contains_host}]}}',
        ).fqn
        longest = f"max([for name in {names} : length(name)]...)"
        longest = f"one([for name in distinct({names}) : name if length(name) == {longest}])"
        # If no zone matches, look up the host name itself, so that the provider's error names it.
        name = f"${{length({names}) == 0 ? {host} : {longest}}}"
        return DataAwsRoute53Zone(self._scope, f"{prefix}zone", name=name, private_zone=False).id

    def _warn_of_private_zones(self, id_: str, host: str, contains_host: str) -> None:
        """Warn of each private zone that contains the name, because a VPC never falls back to the public zone.

        Source: https://docs.aws.amazon.com/Route53/latest/DeveloperGuide/hosted-zone-private-considerations.html.
        """
        message = (
            "A private zone also contains this host name, so the VPCs of that zone do not see its public record. "
            f"To add a record there, set {name_setting(self._scope, 'private_zone_id')}. If no client uses that "
            f"zone, set {name_setting(self._scope, 'zone_id')} to the public one, which ends this search."
        )
        item = f'format("%s is in the private zone %s", {host}, zone.zone_id)'
        items = f"[for zone in {self._zones} : {item} if zone.private_zone && {contains_host}]"
        ListCheck(self._scope, id_, items, message)


def warn_of_better_zone(record: Route53Record, found_id: str, *, setting: str) -> None:
    """Make plans warn while a record is not in the zone that the search now finds."""
    message = (
        "A record stays in its zone, although the search now finds another one. Once that zone is delegated, the "
        f"name resolves only from there. Set {setting} to the new zone to move the record, or to the present one."
    )
    item = (
        f'format("%s is in %s, and the search finds %s", {record.fqn}.name, {record.fqn}.zone_id, {found_id})'
    )
    ListCheck(record, "zone", f'compact([{record.fqn}.zone_id == {found_id} ? "" : {item}])', message)


def warn_once_of_given_zone(scope: Construct, zone_id: str, *, is_given: bool) -> None:
    """Warn that a given zone must be public, but only in the first plan that validates a certificate in it.

    The first plan is also recorded for a zone that the search has found, so that pinning that zone causes no warning.
    """
    first_plan = DataResource(
        scope,
        "validation-zone",
        input={"time": STORED_PLAN_TIME},
        triggers_replace={"zone_id": zone_id},
        lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),
    )
    if is_given:
        message = (
            f"The load balancer is internal, but {name_setting(scope, 'zone_id')} must still be a public zone: ACM "
            "cannot validate a certificate in a private one, and the apply would wait for 75 minutes. If this zone "
            f"is private, move its id to {name_setting(scope, 'private_zone_id')}, or set certificate_arn. "
            "This warning appears once for each zone."
        )
        is_first = f"nonsensitive({first_plan.fqn}.input.time == sensitive({PLAN_TIME}))"
        ListCheck(
            scope,
            "public-zone",
            f'compact([{is_first} ? {first_plan.fqn}.triggers_replace.zone_id : ""])',
            message,
        )
