"""Warns if a load balancer lacks a zone of the nodes. It would neither check those nodes nor send them requests."""

from typing import Final

from cdktf_cdktf_provider_aws.data_aws_subnets import DataAwsSubnets, DataAwsSubnetsFilter
from constructs import Construct

from aether_infra.aws.constructs.network import AnyNetwork
from aether_infra.terraform.builtin import ListCheck

MESSAGE: Final = (
    "The load balancer sends no requests to nodes in a zone where it has no subnet. Add a subnet to the load balancer "
    "in each of these zones, or give a new cluster only subnets in the load balancer's zones:"
)


def check_zones(scope: Construct, subnet_ids: list[str], network: AnyNetwork) -> None:
    """Make every plan and apply warn of the zones of `network` in which a load balancer has no subnet."""
    missing = []
    # The load balancer's subnets may be unknown until apply, which rules out a lookup for each of them.
    for index, zone in enumerate(network.subnets_by_zone, start=1):
        filters = [
            DataAwsSubnetsFilter(name="subnet-id", values=subnet_ids),
            DataAwsSubnetsFilter(name="availability-zone", values=[zone]),
        ]
        found = DataAwsSubnets(scope, f"load-balancer-subnets-{index}", filter=filters)
        missing.append(f'length({found.get_string_attribute("ids")}) == 0 ? {zone} : ""')
    ListCheck(scope, "load-balancer-zones", f"compact([{', '.join(missing)}])", MESSAGE)
