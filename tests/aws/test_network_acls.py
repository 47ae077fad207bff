"""`doctor --account` prints the rules that the network ACLs of existing subnets lack."""

import re
from typing import Any
from unittest.mock import Mock

import pytest
from attrs import evolve

from aether_infra.aws.remote.network_acls import check_network_acls
from aether_infra.clouds import load_config_text
from aether_infra.remote.cli_output import parse

PRIVATE = ["subnet-00000001", "subnet-00000002"]
PUBLIC = ["subnet-00000003", "subnet-00000004"]
SUBNETS = [{"SubnetId": each, "CidrBlock": f"10.4.{each[-1]}.0/24"} for each in (*PRIVATE, *PUBLIC)]
CONFIG = (
    f'[cloud.aws]\nvpc_id = "vpc-00000001"\nprivate_subnet_ids = {PRIVATE}\nallowed_cidrs = ["10.0.0.0/8"]'
)
PROTOCOLS = {"all": "-1", "TCP": "6", "UDP": "17"}


def entries(
    number: int, action: str, protocol: str, ports: str = "0-65535", cidr: str = "0.0.0.0/0"
) -> list[dict[str, Any]]:
    """An inbound and an outbound rule, as DescribeNetworkAcls returns them."""
    bounds = list(map(int, ports.split("-")))
    entry = {"RuleNumber": number, "RuleAction": action, "Protocol": PROTOCOLS[protocol]}
    entry |= {"Ipv6CidrBlock" if ":" in cidr else "CidrBlock": cidr}
    entry |= {} if protocol == "all" else {"PortRange": {"From": bounds[0], "To": bounds[-1]}}
    return [entry | {"Egress": each} for each in (False, True)]


def list_missing(rules: list[Any], subnets: list[str] = PRIVATE, **settings: Any) -> list[str]:
    """The printed rules for an ACL of some subnets."""
    associations = [{"SubnetId": each} for each in subnets]
    acl = {
        "NetworkAclId": "acl-1",
        "Associations": associations,
        "Entries": entries(32767, "deny", "all") + rules,
    }
    response = {"NetworkAcls": [acl], "Subnets": SUBNETS}
    aws = Mock(read=lambda type_, command, *_, at: parse(type_, response, command, at))
    results = list(check_network_acls(aws, evolve(load_config_text(CONFIG).section("aws"), **settings)))
    assert all(each.needed for each in results)
    return [line.strip() for each in results for line in each.fix.splitlines()[1:]]


ALL = entries(100, "allow", "all")
TCP = entries(100, "allow", "TCP")
UDP_PORTS = {"UDP port 8090", "UDP port 8190", "UDP port 32768-60999"}


@pytest.mark.parametrize(
    ("rules", "blocked"),
    [
        pytest.param(ALL, set(), id="default"),
        pytest.param(TCP, UDP_PORTS, id="only TCP"),
        pytest.param(TCP + entries(110, "allow", "all", cidr="::/0"), UDP_PORTS, id="IPv6"),
        pytest.param(TCP + entries(110, "allow", "all", cidr="10.4.0.0/16"), set(), id="within the VPC"),
        pytest.param(
            TCP + entries(110, "allow", "UDP", "8090-8190"), {"UDP port 32768-60999"}, id="no replies"
        ),
        pytest.param(ALL + entries(90, "deny", "UDP", "8190"), {"UDP port 8190"}, id="earlier denial"),
        pytest.param(ALL + entries(110, "deny", "UDP"), set(), id="later denial"),
        pytest.param(ALL + entries(90, "deny", "TCP", "22"), set(), id="no SSH"),
    ],
)
def test_the_nodes_need_udp_and_replies(rules: list[Any], blocked: set[str]) -> None:
    assert set(re.findall(r"\w+ port \S+", str(list_missing(rules)))) == blocked


def test_an_acl_of_other_subnets_does_not_matter() -> None:
    assert list_missing([], PUBLIC) == []


@pytest.mark.parametrize(
    "subnets", [PRIVATE, PRIVATE[:1], PUBLIC], ids=["nodes", "one zone", "load balancer"]
)
def test_the_printed_rules_are_enough(subnets: list[str]) -> None:
    public = {"public_subnet_ids": tuple(PUBLIC), "allowed_cidrs": ("0.0.0.0/0",)}
    missing = list_missing([], subnets, **public)
    assert "TCP port 8070" in str(missing)
    rules = []
    for line in missing:
        direction, _, protocol, _, ports, _, *cidrs = line.replace(",", "").split()
        for cidr in cidrs:
            rules.append(entries(len(rules) + 1, "allow", protocol, ports, cidr)[direction == "outbound:"])
    assert list_missing(rules, subnets, **public) == []
