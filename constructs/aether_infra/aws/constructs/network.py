"""A new VPC with its subnets, routes and endpoints."""

import json
import re
from collections.abc import Mapping, Sequence
from ipaddress import IPv4Network
from typing import Final, Unpack

from cdktf import Fn, ITerraformDependable, Precondition, TerraformResource, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.data_aws_availability_zones import (
    DataAwsAvailabilityZones,
    DataAwsAvailabilityZonesFilter,
)
from cdktf_cdktf_provider_aws.default_security_group import DefaultSecurityGroup
from cdktf_cdktf_provider_aws.eip import Eip
from cdktf_cdktf_provider_aws.flow_log import FlowLog
from cdktf_cdktf_provider_aws.internet_gateway import InternetGateway
from cdktf_cdktf_provider_aws.nat_gateway import NatGateway
from cdktf_cdktf_provider_aws.route import Route
from cdktf_cdktf_provider_aws.route_table import RouteTable
from cdktf_cdktf_provider_aws.route_table_association import RouteTableAssociation
from cdktf_cdktf_provider_aws.subnet import Subnet
from cdktf_cdktf_provider_aws.vpc import Vpc
from cdktf_cdktf_provider_aws.vpc_endpoint import VpcEndpoint
from constructs import Construct

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.constructs.account import region, service_prefix
from aether_infra.aws.constructs.existing_network import ExistingNetwork
from aether_infra.aws.constructs.identity import ServiceRole, find_role_problems
from aether_infra.aws.constructs.ids import moved_from
from aether_infra.aws.constructs.logs import Logs
from aether_infra.aws.constructs.security_group import SecurityGroup
from aether_infra.aws.limits import MIN_ZONES
from aether_infra.aws.regions import RESTRICTED_ZONES, ZONE_ID_PATTERN, zone_ids
from aether_infra.aws.table import DEFAULT_ZONES, DEFAULTS, MAX_ZONES
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.tokens import contains_token
from aether_infra.config.checks import number
from aether_infra.config.keys import check_of
from aether_infra.terraform.argument_checks import check_argument, find_references, one_per_zone, reject
from aether_infra.terraform.builtin import resource_address
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.replacement import defer_deletion
from aether_infra.terraform.signature import validated

CHINESE_PREFIX_SERVICES: Final = ("autoscaling", "ec2", "ecr.api", "ecr.dkr", "eks", "sts")
"""Services whose endpoint names start with `cn.` in China. Source:
https://github.com/aws/aws-cdk/blob/main/packages/aws-cdk-lib/aws-ec2/lib/vpc-endpoint.ts (as of 2026-11)."""


class Network(Component):
    """A new VPC with one public and one private subnet in each availability zone.

    Args:
        name: its name in the AWS console; default: the construct's path.
        cidr: CIDR range of the VPC, /16 to /23. Each subnet gets a sixteenth of it.
        zones: number of availability zones, 2 to 8, or their names or ids. Use 3, so that the quorum survives the loss
            of a zone. If the list is unknown until apply, its first three names are used.
        nat_gateways: number of NAT gateways; default and maximum: one per zone. With fewer, a zone failure can cut off
            other zones from the internet. With 0, the private subnets have no internet access.
        internet_gateway: whether the public subnets have internet access. NAT gateways and internet-facing load
            balancers require it.
        flow_logs: log group for VPC flow logs; default: no flow logs.
        flow_logs_role: ARN of an existing role that writes the flow logs; default: a new one.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        vpc: the VPC.
        vpc_id: its id.
        zones: short names of the zones, in the order of the subnets.
        public_subnets: the public subnets by zone.
        private_subnets: the private subnets by zone.
        nat_gateways: the NAT gateways by zone.
        endpoints: the interface endpoints by service.

    Raises:
        ValueError: `cidr`, `zones` or `nat_gateways` is invalid.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str | None = None,
        cidr: str = DEFAULTS.vpc_cidr,
        zones: int | Sequence[str] = DEFAULT_ZONES,
        nat_gateways: int | None = None,
        internet_gateway: bool = True,
        flow_logs: Logs | None = None,
        flow_logs_role: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        reject(find_references(zones=zones if isinstance(zones, float) else None, nat_gateways=nat_gateways))
        listed_zones = [] if isinstance(zones, int) else list(zones)
        zones = zones if isinstance(zones, int) else one_per_zone(listed_zones)
        zone_count = zones if isinstance(zones, int) else len(zones)
        check_argument("cidr", cidr, check_of(AwsConfig, "vpc_cidr"))
        check_argument("zones", zone_count, number(MIN_ZONES, MAX_ZONES))
        check_argument("nat_gateways", nat_gateways or 0, number(0, zone_count))
        named_zones = _list_named_zones(zones)
        if not internet_gateway and nat_gateways != 0:
            raise ValueError("nat_gateways must be 0 without an internet gateway")
        reject(find_role_problems(flow_logs_role=flow_logs_role))
        if flow_logs_role and not flow_logs:
            raise ValueError("flow_logs_role has no effect without flow_logs: remove it")
        super().__init__(scope, id_, **meta)
        self._listed_zones = listed_zones
        self.name = name or original_node(self).path
        self.cidr = cidr
        self.vpc = Vpc(
            self,
            "Resource",
            cidr_block=cidr,
            enable_dns_support=True,
            enable_dns_hostnames=True,
            tags={"Name": self.name},
        )
        self.vpc_id = self.vpc.id
        # Without rules, the VPC's default security group blocks all traffic.
        DefaultSecurityGroup(self, "default-security-group", vpc_id=self.vpc_id, ingress=[], egress=[])
        self.public_subnets: dict[str, Subnet] = {}
        self.private_subnets: dict[str, Subnet] = {}
        self.former_zones: Mapping[str, str] = {}
        """The previous key of each zone, in case the zones used to be listed by id instead of name, or vice versa."""
        self._former_addresses: dict[TerraformResource, str] = {}
        self._add_subnets(zones)
        self.zones = list(self.private_subnets)
        self.nat_gateways: dict[str, NatGateway] = {}
        self._nat_addresses: list[Eip] = []
        self._nat_routes: list[Route] = []
        self.public_routes: list[ITerraformDependable] = []
        """The internet gateway and public routes. A resource with a public address must depend on them."""
        self._private_routes: list[ITerraformDependable] = []
        self._add_public_routes(
            zone_count if nat_gateways is None else nat_gateways, internet_gateway=internet_gateway
        )
        self._add_private_routes(named_zones)
        self.endpoints: dict[str, VpcEndpoint] = {}
        self._endpoint_security_group: SecurityGroup | None = None
        if flow_logs:
            self._add_flow_log(flow_logs, flow_logs_role)
        self._finish(flow_logs)

    def add_protection(self, *, protect: bool = True) -> None:
        """Protect the VPC, its subnets and their internet egress against deletion.

        Args:
            protect: False removes the protection, unless another caller, such as a second cluster, asks for it.
        """
        subnets = [*self.private_subnets.values(), *self.public_subnets.values()]
        for resource in (self.vpc, *subnets, *self._nat_routes):
            add_protection(resource, protect=protect, former=self._former_addresses.get(resource))
        # Partners may allowlist a NAT address. Only a sole address is protected, because traffic can use any other.
        is_only = len(self._nat_addresses) == 1
        for eip in self._nat_addresses:
            add_protection(eip, protect=protect and is_only, former=self._former_addresses.get(eip))

    @property
    def public_subnet_ids(self) -> list[str]:
        """Ids of the public subnets, one for each zone."""
        return [subnet.id for subnet in self.public_subnets.values()]

    @property
    def private_subnet_ids(self) -> list[str]:
        """Ids of the private subnets, one for each zone."""
        return [subnet.id for subnet in self.private_subnets.values()]

    @property
    def subnets_by_zone(self) -> dict[str, str]:
        """Ids of the private subnets by the name of their zone."""
        return {subnet.availability_zone: subnet.id for subnet in self.private_subnets.values()}

    def subnet_cidrs(self, *, public: bool) -> list[str]:
        """CIDR ranges of the public or private subnets."""
        subnets = self.public_subnets if public else self.private_subnets
        return [subnet.cidr_block_input or "" for subnet in subnets.values()]

    @property
    def private_routes(self) -> list[ITerraformDependable]:
        """The private routes and endpoints. A host must depend on them to reach AWS services when it starts."""
        return [*self._private_routes, *self.endpoints.values()]

    def add_endpoints(self, *services: str) -> None:
        """Add interface endpoints for AWS services, such as `ecr.api`, unless the VPC has a NAT gateway."""
        if self.nat_gateways:
            return
        if self._endpoint_security_group is None:
            group = SecurityGroup(self, "endpoints", name=f"{self.name}-endpoints", vpc_id=self.vpc_id)
            group.add_ingress_rule("network", cidr=self.cidr, port=443)
            self._endpoint_security_group = group
        for service in services:
            if service not in self.endpoints:
                self.endpoints[service] = self._add_endpoint(service, self._endpoint_security_group)
                defer_deletion(self.endpoints[service])

    def _add_endpoint(self, service: str, security_group: SecurityGroup) -> VpcEndpoint:
        prefix = service_prefix(self)
        if service in CHINESE_PREFIX_SERVICES:
            prefix = f'${{startswith({region(self)}, "cn-") ? "cn." : ""}}{prefix}'
        return VpcEndpoint(
            self,
            f"{service}-endpoint",
            vpc_id=self.vpc_id,
            vpc_endpoint_type="Interface",
            service_name=f"{prefix}.{region(self)}.{service}",
            private_dns_enabled=True,
            subnet_ids=self.private_subnet_ids,
            security_group_ids=[security_group.id],
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
            # Hosts use the endpoint as soon as it exists, so its security group must already admit them.
            depends_on=security_group.rules,
            tags={"Name": f"{self.name}/{service}"},
        )

    def _add_subnets(self, zones: int | Sequence[str]) -> None:
        if isinstance(zones, int):
            regular_zones = DataAwsAvailabilityZones(
                self,
                "zones",
                # Local Zones need an opt-in.
                filter=[DataAwsAvailabilityZonesFilter(name="opt-in-status", values=["opt-in-not-required"])],
                exclude_zone_ids=list(RESTRICTED_ZONES),
            )
            names = {
                f"zone-{index + 1}": regular_zones.get_string_attribute(f"names[{index}]")
                for index in range(zones)
            }
        elif any(map(contains_token, zones)):
            names = {f"zone-{index}": zone for index, zone in enumerate(zones, start=1)}
        else:
            names = {_zone_key(zone): zone for zone in zones}
            self.former_zones = _former_zones(zones)
        for key, zone in names.items():
            # The zone's letter or number selects its CIDR ranges, so that adding a zone changes no existing subnet.
            position = "abcdefgh".index(key) if key in "abcdefgh" else int(key[-1]) - 1
            self.private_subnets[key] = self._add_subnet("private", key, zone, position)
            self.public_subnets[key] = self._add_subnet("public", key, zone, position + MAX_ZONES)

    def _add_subnet(self, kind: str, key: str, zone: str, position: int) -> Subnet:
        if Token.is_unresolved(self.cidr):
            cidr = Fn.cidrsubnet(self.cidr, 4, position)
        else:
            cidr = str(list(IPv4Network(self.cidr).subnets(4))[position])
        by_id = key.startswith("az")
        subnet = Subnet(
            self,
            f"{kind}-subnet-{key}",
            vpc_id=self.vpc_id,
            cidr_block=cidr,
            availability_zone=None if by_id else zone,
            availability_zone_id=zone if by_id else None,
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True,
                # An existing subnet stays where it is: AWS may later list the zones in a different order, and the user
                # may switch from a zone count to zone names.
                ignore_changes=["availability_zone", "availability_zone_id", "cidr_block"],
            ),
            tags={"Name": f"{self.name}/{kind}/{key}"},
        )
        self._add_move(subnet, key)
        return subnet

    def _add_move(self, resource: TerraformResource, key: str) -> None:
        """Move a zonal resource, instead of replacing it, when the zone list switches between names and ids."""
        if former := self.former_zones.get(key):
            former_id = re.sub(rf"-{key}(?=-|$)", f"-{former}", resource.node.id)
            self._former_addresses[resource] = moved_from(self, former_id, resource)

    def _add_public_routes(self, nat_gateways: int, *, internet_gateway: bool) -> None:
        """Add the routes of the public subnets, and the NAT gateways."""
        routes = RouteTable(self, "public-routes", vpc_id=self.vpc_id, tags={"Name": f"{self.name}/public"})
        gateways: list[ITerraformDependable] = []
        if internet_gateway:
            gateway = InternetGateway(
                self,
                "internet-gateway",
                vpc_id=self.vpc_id,
                # A gateway cannot be detached while NAT gateways use it, so a new VPC needs a new gateway.
                lifecycle=TerraformResourceLifecycle(
                    create_before_destroy=True, replace_triggered_by=[f"{resource_address(self.vpc)}.id"]
                ),
                tags={"Name": self.name},
            )
            route = Route(
                self,
                "public-default-route",
                route_table_id=routes.id,
                destination_cidr_block=ANYWHERE,
                gateway_id=gateway.id,
            )
            gateways = [gateway, route]
        for key, subnet in self.public_subnets.items():
            association = RouteTableAssociation(
                self, f"public-routes-{key}", subnet_id=subnet.id, route_table_id=routes.id
            )
            self._add_move(association, key)
            self.public_routes.append(association)
            if len(self.nat_gateways) < nat_gateways:
                tags = {"Name": f"{self.name}/nat/{key}"}
                eip = Eip(self, f"nat-address-{key}", domain="vpc", tags=tags)
                self.nat_gateways[key] = NatGateway(
                    self,
                    f"nat-gateway-{key}",
                    allocation_id=eip.id,
                    subnet_id=subnet.id,
                    depends_on=[*gateways, association],
                    # Routes switch to another gateway before this one is deleted.
                    lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
                    tags=tags,
                )
                self._nat_addresses.append(eip)
                self._add_move(eip, key)
                self._add_move(self.nat_gateways[key], key)
        self.public_routes += gateways

    def _add_private_routes(self, zones: Sequence[str]) -> None:
        """Route the private subnets to a NAT gateway, if any, and to S3. `zones` is empty for a zone count."""
        gateways = list(self.nat_gateways.values())
        tables = []
        before = TerraformResourceLifecycle(create_before_destroy=True)
        for index, (key, subnet) in enumerate(self.private_subnets.items()):
            routes = RouteTable(
                self,
                f"private-routes-{key}",
                vpc_id=self.vpc_id,
                lifecycle=before,
                tags={"Name": f"{self.name}/private/{key}"},
            )
            association = RouteTableAssociation(
                self,
                f"private-routes-{key}-association",
                subnet_id=subnet.id,
                route_table_id=routes.id,
                lifecycle=before,
            )
            self._add_move(routes, key)
            self._add_move(association, key)
            self._private_routes.append(association)
            if gateways:
                route = Route(
                    self,
                    f"private-default-route-{key}",
                    route_table_id=routes.id,
                    destination_cidr_block=ANYWHERE,
                    nat_gateway_id=gateways[index % len(gateways)].id,
                    lifecycle=before,
                )
                self._nat_routes.append(route)
                self._add_move(route, key)
                self._private_routes.append(route)
            tables.append(routes.id)
        if self._nat_routes:
            defer_deletion(*self._nat_routes)
        # A gateway endpoint is free. ECR stores image layers in S3, so it saves NAT charges on every image pull.
        endpoint = VpcEndpoint(
            self,
            "s3-endpoint",
            vpc_id=self.vpc_id,
            service_name=f"{service_prefix(self)}.{region(self)}.s3",
            route_table_ids=tables,
            lifecycle=TerraformResourceLifecycle(precondition=self._zone_preconditions(zones)),
            tags={"Name": f"{self.name}/s3"},
        )
        self._private_routes.append(endpoint)

    def _zone_preconditions(self, zones: Sequence[str]) -> list[Precondition]:
        """Check that existing subnets, which never move, match the list of zones."""
        if not zones:
            return []
        subnets = list(self.private_subnets.values())
        by_id = re.fullmatch(ZONE_ID_PATTERN, zones[0])
        actual = ", ".join(
            subnet.availability_zone_id if by_id else subnet.availability_zone for subnet in subnets
        )
        cidrs = ", ".join(subnet.cidr_block for subnet in subnets)
        distinct = f"length(distinct([{actual}])) + length(distinct([{cidrs}]))"
        return [
            Precondition(
                condition=f"${{length(setsubtract([{actual}], {json.dumps(list(zones))})) == 0}}",
                error_message=f'The existing subnets are in the zones ${{join(", ", [{actual}])}}. Include these zones '
                "in the list, or restore the previous list or number of zones.",
            ),
            Precondition(
                condition=f"${{{distinct} == {2 * len(subnets)}}}",
                error_message="The subnets of the new zones conflict with existing subnets. Restore the previous "
                "list or number of zones, and extend that instead.",
            ),
        ]

    def _add_flow_log(self, logs: Logs, existing_role: str | None) -> None:
        role = ServiceRole(
            self,
            "flow-log-role",
            name="flow-logs",
            service="vpc-flow-logs.amazonaws.com",
            existing=existing_role,
        )
        role.add_policy("write-logs", [*logs.write_statements, *logs.describe_statements])
        FlowLog(
            self,
            "flow-log",
            vpc_id=self.vpc_id,
            traffic_type="ALL",
            log_destination=logs.log_group.arn,
            iam_role_arn=role.arn,
            depends_on=role.policies,
            tags={"Name": self.name},
        )


type AnyNetwork = Network | ExistingNetwork


def subnet_in_zone(network: AnyNetwork, zone: str) -> str:
    """The id of the private subnet in a zone whose name is unknown until apply."""
    *subnets, (_, last) = network.subnets_by_zone.items()
    return f"${{{''.join(f'{zone} == {name} ? {id_} : ' for name, id_ in subnets)}{last}}}"


def _list_named_zones(zones: int | Sequence[str]) -> Sequence[str]:
    """The zones, if their names are known at synthesis."""
    if isinstance(zones, int) or any(map(contains_token, zones)):
        return []
    if len(set(map(_zone_key, zones))) < len(set(zones)):
        raise ValueError(f"zones must be different availability zones, such as eu-west-1a; got {zones}")
    return zones


def _zone_key(zone: str) -> str:
    """Short name of a zone: `a` for us-west-2a, `az1` for usw2-az1."""
    return zone.rpartition("-")[2].lstrip("0123456789")


def _former_zones(zones: Sequence[str]) -> dict[str, str]:
    """Map the keys of zone names to those of zone ids, or vice versa, in sorted order."""
    keys = sorted(map(_zone_key, zones))
    if re.fullmatch(ZONE_ID_PATTERN, zones[0]):
        return dict(zip(keys, "abcdefgh", strict=False))
    numbers = [_zone_key(zone) for zone in zone_ids(zones[0][:-1])]
    return dict(zip(keys, numbers or [f"az{number}" for number in range(1, MAX_ZONES + 1)], strict=False))
