"""`doctor --account` judges the routes of existing subnets, and the clients in prefix lists."""

from typing import Any
from unittest.mock import Mock

import pytest

from aether_infra.aws.remote.route_checks import check_prefix_lists, check_subnets
from aether_infra.clouds import load_config_text
from aether_infra.remote.cli_output import parse

PRIVATE = ["subnet-00000001", "subnet-00000002"]
PUBLIC = ["subnet-00000003", "subnet-00000004"]
NETWORK = (
    f'[cloud.aws]\nvpc_id = "vpc-00000001"\nprivate_subnet_ids = {PRIVATE}\npublic_subnet_ids = {PUBLIC}'
)
IGW = {"GatewayId": "igw-1"}
NAT = {"NatGatewayId": "nat-1"}
ECR = "123456789012.dkr.ecr.us-west-2.amazonaws.com/node:1.0.0-alpha"
GITHUB = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"


def table(subnets: list[str] | None, target: dict[str, str] | None) -> dict[str, Any]:
    """A route table as DescribeRouteTables returns it. Without subnets, it is the main one."""
    routes = [{"DestinationCidrBlock": "10.4.0.0/16", "GatewayId": "local", "State": "active"}]
    routes += [{"DestinationCidrBlock": "0.0.0.0/0", "State": "active", **target}] if target else []
    associations = [{"SubnetId": each, "Main": False} for each in subnets] if subnets else [{"Main": True}]
    return {"Associations": associations, "Routes": routes}


def find_fixes(check: Any, config: str, **response: Any) -> list[str]:
    aws = Mock(read=lambda type_, command, *_, at: parse(type_, response, command, at))
    return [each.fix for each in check(aws, load_config_text(config).section("aws")) if each.fix]


@pytest.mark.parametrize(
    ("tables", "isolated"),
    [
        pytest.param([table(None, IGW)], PRIVATE, id="the default VPC"),
        pytest.param([table(None, IGW), table(PRIVATE, NAT)], [], id="NAT"),
        pytest.param([table(None, NAT), table(PUBLIC, IGW)], [], id="NAT in the main table"),
        pytest.param(
            [table(None, IGW), table(PRIVATE, {"TransitGatewayId": "tgw-1"})], [], id="transit gateway"
        ),
        pytest.param(
            [table(None, IGW), table(PRIVATE, NAT | {"State": "blackhole"})], PRIVATE, id="deleted NAT"
        ),
        pytest.param(
            [table(None, NAT), table(PUBLIC, IGW), table(PRIVATE[1:], None)], PRIVATE[1:], id="one zone"
        ),
    ],
)
def test_nodes_need_a_route_to_the_registry(tables: list[Any], isolated: list[str]) -> None:
    fixes = find_fixes(check_subnets, f'cloud.image = "{GITHUB}"\n{NETWORK}', RouteTables=tables)
    assert len(fixes) == bool(isolated)
    assert [each for each in PRIVATE if each in str(fixes)] == isolated


def test_endpoints_replace_the_route_for_an_image_in_ecr() -> None:
    def check(image: str, *services: str) -> list[str]:
        endpoints = [
            {"ServiceName": f"com.amazonaws.us-west-2.{each}", "State": "available"} for each in services
        ]
        config = f'cloud.image = "{image}"\n{NETWORK}'
        return find_fixes(check_subnets, config, RouteTables=[table(None, IGW)], VpcEndpoints=endpoints)

    some = ("ecr.api", "ecr.dkr", "logs")
    assert check(ECR, *some)[0].endswith("or add VPC endpoints for s3 and secretsmanager")
    assert check(ECR, *some, "s3", "secretsmanager") == []
    assert check(GITHUB, *some, "s3", "secretsmanager")


def test_only_a_public_load_balancer_needs_an_internet_gateway() -> None:
    tables = [table(None, NAT), table(PUBLIC[:1], IGW)]
    [fix] = find_fixes(check_subnets, NETWORK, RouteTables=tables)
    assert fix.startswith(f"clients cannot reach the load balancer in {PUBLIC[1]}.")
    assert find_fixes(check_subnets, f'{NETWORK}\nallowed_cidrs = ["10.0.0.0/8"]', RouteTables=tables) == []


@pytest.mark.parametrize(("setting", "is_needed"), [("", False), ("plain_http = true", True)])
def test_that_route_is_needed_once_the_load_balancer_has_clients(setting: str, *, is_needed: bool) -> None:
    response = {"RouteTables": [table(None, NAT)]}
    aws = Mock(read=lambda type_, command, *_, at: parse(type_, response, command, at))
    _, route = check_subnets(aws, load_config_text(f"{NETWORK}\n{setting}").section("aws"))
    assert (bool(route.fix), route.needed) == (True, is_needed)


@pytest.mark.parametrize(
    ("allowed_cidrs", "entry", "fix"),
    [
        ([], "203.0.113.0/24", ""),
        ([], "10.8.0.0/16", "the load balancer is public"),
        (["10.4.0.0/16"], "10.8.0.0/16", ""),
        (["10.4.0.0/16"], "203.0.113.0/24", "the load balancer is internal"),
        ([], "2001:db8::/32", "no IPv4 range"),
    ],
)
def test_a_prefix_list_must_fit_the_load_balancer(allowed_cidrs: list[str], entry: str, fix: str) -> None:
    config = f'[cloud.aws]\nallowed_prefix_list_ids = ["pl-00000001"]\nallowed_cidrs = {allowed_cidrs}'
    fixes = find_fixes(check_prefix_lists, config, Entries=[{"Cidr": entry}])
    assert [fix in each for each in fixes] == [True] * bool(fix)
