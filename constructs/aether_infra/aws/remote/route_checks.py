"""The checks of `doctor` for the paths to and from a cluster: the routes of existing subnets, and prefix lists.

Terraform cannot make these lookups. A denied data source fails the plan, and one inside a `check` block shows as a
change in every plan.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from attrs import field, frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.cluster.networks import is_private
from aether_infra.config.problems import join_words
from aether_infra.remote.preflight import CheckResult, recommend, require

PULL_ENDPOINTS: Final = ("ecr.api", "ecr.dkr", "s3", "logs", "secretsmanager")
"""What a node needs in order to start from an image in ECR. Source (as of 2027-01):
https://docs.aws.amazon.com/AmazonECR/latest/userguide/vpc-endpoints.html"""


@frozen
class _Route:
    destination_cidr_block: str = ""
    gateway_id: str = ""
    state: str = "active"

    @property
    def leads_out(self) -> bool:
        """Whether it can carry IPv4 traffic to the internet. Some networks split the default route in two."""
        return self.state == "active" and self.destination_cidr_block.endswith(("/0", "/1"))

    @property
    def needs_public_address(self) -> bool:
        return self.gateway_id.startswith("igw-")

    @property
    def is_two_way(self) -> bool:
        """Whether clients on the internet can connect: through an internet gateway, or a firewall's endpoint."""
        return self.gateway_id.startswith(("igw-", "vpce-"))


@frozen
class _Association:
    subnet_id: str = ""
    main: bool = False


@frozen
class _RouteTable:
    associations: list[_Association] = field(factory=list)
    routes: list[_Route] = field(factory=list)


@frozen
class _Endpoint:
    service_name: str
    state: str


@frozen
class _Entry:
    cidr: str


def check_subnets(aws: AwsCli, section: AwsConfig) -> Iterator[CheckResult]:
    """Check the routes of an existing VPC. Missing egress is a warning, because a proxy can replace it."""
    in_vpc = f"Name=vpc-id,Values={section.vpc_id}"
    tables = aws.read(list[_RouteTable], "ec2 describe-route-tables --filters", in_vpc, at="RouteTables")
    isolated = [
        subnet
        for subnet in section.private_subnet_ids
        if all(route.needs_public_address for route in _find_default_routes(tables, subnet))
    ]
    fix = _advise_on_egress(aws, section, isolated, in_vpc) if isolated else ""
    yield recommend("egress of private_subnet_ids", not fix, fix)
    if section.is_internet_facing:
        closed = [
            subnet
            for subnet in section.public_subnet_ids
            if not any(route.is_two_way for route in _find_default_routes(tables, subnet))
        ]
        fix = (
            f"clients cannot reach the load balancer in {', '.join(closed)}. "
            "Route 0.0.0.0/0 to an internet gateway, or list other subnets"
        )
        judge = recommend if section.is_closed_by_default else require
        yield judge("internet route of public_subnet_ids", not closed, fix)


def _find_default_routes(tables: Sequence[_RouteTable], subnet_id: str) -> list[_Route]:
    """A subnet without a route table of its own uses the VPC's main one."""
    own = [table for table in tables if any(each.subnet_id == subnet_id for each in table.associations)]
    main = [table for table in tables if any(each.main for each in table.associations)]
    return [route for table in own or main for route in table.routes if route.leads_out]


def _advise_on_egress(aws: AwsCli, section: AwsConfig, subnets: Sequence[str], in_vpc: str) -> str:
    """What subnets without a route to the internet lack; empty if VPC endpoints make up for it."""
    problem = (
        f"the nodes have no public address, so they cannot pull their image in {join_words(subnets, 'and')}. "
        "Route 0.0.0.0/0 to a NAT gateway or a transit gateway"
    )
    if not section.uses_cloud_registry:
        return problem
    endpoints = aws.read(list[_Endpoint], "ec2 describe-vpc-endpoints --filters", in_vpc, at="VpcEndpoints")
    services = [each.service_name for each in endpoints if each.state.lower() == "available"]
    missing = [name for name in PULL_ENDPOINTS if not any(each.endswith(f".{name}") for each in services)]
    return f"{problem}, or add VPC endpoints for {join_words(missing, 'and')}" if missing else ""


def check_prefix_lists(aws: AwsCli, section: AwsConfig) -> Iterator[CheckResult]:
    """Check that each prefix list has clients on the side of the network that the load balancer faces."""
    for list_id in section.allowed_prefix_list_ids if section.application_clients else ():
        entries = aws.read(
            list[_Entry], "ec2 get-managed-prefix-list-entries --prefix-list-id", list_id, at="Entries"
        )
        cidrs = [each.cidr for each in entries if ":" not in each.cidr]
        name = f"clients in {list_id}"
        if not cidrs:
            yield recommend(name, cidrs, "it has no IPv4 range, and the load balancer has no IPv6 address")
        elif section.is_internet_facing:
            fix = (
                "they are private, but the load balancer is public. List only private ranges in allowed_cidrs"
            )
            yield recommend(name, not all(map(is_private, cidrs)), fix)
        else:
            fix = (
                "they are public, but the load balancer is internal. Unless it is a VPC origin of CloudFront, set "
                "allowed_cidrs = [], which replaces a deployed load balancer"
            )
            yield recommend(name, any(map(is_private, cidrs)), fix)
