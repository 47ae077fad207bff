"""An existing VPC, validated at plan time."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, Unpack

from cdktf import (
    ITerraformDependable,
    Postcondition,
    Precondition,
    TerraformResourceLifecycle,
    Token,
)
from cdktf_cdktf_provider_aws.data_aws_subnet import DataAwsSubnet
from cdktf_cdktf_provider_aws.data_aws_vpc import DataAwsVpc
from constructs import Construct

from aether_infra.aws.formats import IP_ADDRESS
from aether_infra.cluster.tokens import as_reference, is_unknown
from aether_infra.terraform.argument_checks import find_item_problems, one_per_zone, reject, require_three
from aether_infra.terraform.builtin import ListCheck
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.signature import validated

PUBLIC_SUBNETS: Final = (
    "The nodes get no public IP address, so they cannot pull their image through an internet gateway. Choose subnets "
    "that route to a NAT gateway. If they already do, disable their setting MapPublicIpOnLaunch. These private subnets "
    "assign public addresses, as public subnets and those of a default VPC do:"
)


class ExistingNetwork(Component):
    """An existing VPC. The plan fails with an explanation if a cluster cannot run in it.

    Args:
        vpc_id: id of the VPC. Custom DNS servers must forward `internal` and `amazonaws.com` to its resolver.
        private_subnet_ids: ids of the nodes' subnets, each in a different availability zone. They need access to the
            image registry and to AWS services. If the list is unknown until apply, its first three ids are used.
        public_subnet_ids: ids of the subnets for public load balancers, one in each zone of the private subnets.
        dns_servers: IPv4 addresses of the VPC's own DNS servers, which the nodes and the runtime manager may then
            query. Default: they can reach the VPC's resolver, and the nodes also the VPC's primary range.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        vpc: the VPC, as a data source.
        cidr: its primary CIDR range.
        zones: names for the zones, in the order of the private subnets.
    """

    _USAGE = "To use your own VPC, pass network=ExistingNetwork(…, vpc_id=…, private_subnet_ids=[…])"

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        vpc_id: str,
        private_subnet_ids: Sequence[str],
        public_subnet_ids: Sequence[str] = (),
        dns_servers: Sequence[str] = (),
        **meta: Unpack[MetaArguments],
    ) -> None:
        reject(find_item_problems("dns_servers", dns_servers, IP_ADDRESS))
        super().__init__(scope, id_, **meta)
        self.vpc_id = vpc_id
        self._dns_servers = list(dns_servers)
        self.private_subnet_ids = one_per_zone(private_subnet_ids)
        self.public_subnet_ids = one_per_zone(public_subnet_ids)
        # A subnet that the stack creates has no id yet.
        self.zones = [
            str(index) if Token.is_unresolved(subnet_id) else subnet_id
            for index, subnet_id in enumerate(self.private_subnet_ids, start=1)
        ]
        self.former_zones: Mapping[str, str] = {}
        self.public_routes: list[ITerraformDependable] = []
        self.private_routes: list[ITerraformDependable] = []
        self.private_subnets = self._read_subnets("private", self.private_subnet_ids)
        self.public_subnets = self._read_subnets("public", self.public_subnet_ids)
        self.vpc = DataAwsVpc(self, "Resource", id=vpc_id)
        self.cidr = self.vpc.cidr_block
        self._add_checks(private=private_subnet_ids, public=public_subnet_ids)
        self._warn_of_public_subnets()

    def _warn_of_public_subnets(self) -> None:
        """Warn of subnets that assign public IPs. Route tables need another permission, so `doctor` reads those."""
        ids = [
            f'{each.get_string_attribute("map_public_ip_on_launch")} ? {each.id} : ""'
            for each in self.private_subnets
        ]
        if ids:
            ListCheck(self, "egress", f"compact([{', '.join(ids)}])", PUBLIC_SUBNETS)

    def _add_checks(self, **subnet_ids: Sequence[str]) -> None:
        """Validate the VPC in a second lookup, because after any change Terraform defers a lookup with conditions."""
        has_dns = Postcondition(
            condition="${self.enable_dns_support && self.enable_dns_hostnames}",
            error_message="The core nodes find each other by private DNS names. Enable "
            "`enableDnsSupport` and `enableDnsHostnames` on the VPC.",
        )
        conditions = [
            each for kind, ids in subnet_ids.items() for each in require_three(f"{kind}_subnet_ids", ids)
        ]
        conditions += self._check_zones(subnet_ids)
        lifecycle = TerraformResourceLifecycle(precondition=conditions, postcondition=[has_dns])
        self.private_routes.append(DataAwsVpc(self, "checks", id=self.vpc_id, lifecycle=lifecycle))

    def _check_zones(self, subnet_ids: Mapping[str, Sequence[str]]) -> Iterator[Precondition]:
        zones = {}
        for kind, subnets in (("private", self.private_subnets), ("public", self.public_subnets)):
            if not subnets:
                continue
            zones[kind] = f"[{', '.join(subnet.availability_zone_id for subnet in subnets)}]"
            count = str(len(subnets))
            if is_unknown(subnet_ids[kind]):  # A list that is too short has its own message.
                count = f"min({count}, length({as_reference(subnet_ids[kind])}))"
            yield Precondition(
                condition=f"${{length(distinct({zones[kind]})) == {count}}}",
                error_message=f"Two {kind} subnets are in the same availability zone. Choose one {kind} subnet in "
                "each zone.",
            )
        if self.private_subnets and self.public_subnets:
            yield Precondition(
                condition=f"${{length(setsubtract({zones['private']}, {zones['public']})) == 0}}",
                error_message="The load balancer cannot reach nodes in a zone without a public subnet. "
                "Add a public subnet in each zone of the private subnets, or remove the private subnet.",
            )

    @property
    def subnets_by_zone(self) -> dict[str, str]:
        """Ids of the private subnets by the name of their zone."""
        return {subnet.availability_zone: subnet.id for subnet in self.private_subnets}

    def subnet_cidrs(self, *, public: bool) -> list[str]:
        """CIDR ranges of the public or private subnets."""
        return [subnet.cidr_block for subnet in (self.public_subnets if public else self.private_subnets)]

    def add_endpoints(self, *services: str) -> None:
        """Do nothing: the owner of the VPC decides how its subnets reach AWS services."""

    def _read_subnets(self, kind: str, subnet_ids: Sequence[str]) -> list[DataAwsSubnet]:
        return [
            # With `vpc_id`, the lookup fails for a subnet of another VPC.
            DataAwsSubnet(self, f"{kind}-subnet-{index}", id=subnet_id, vpc_id=self.vpc_id)
            for index, subnet_id in enumerate(subnet_ids, start=1)
        ]
