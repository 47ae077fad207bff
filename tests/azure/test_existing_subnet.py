"""A cluster works in an existing subnet, or `doctor` says what the subnet needs."""

import os
import re
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloud_cli
import pytest
from attrs import evolve
from azure_subnets import CONFIG, NETWORK, SUBNET, read_subnet

from aether_infra.cli.options import load_preflight
from aether_infra.clouds import load_config_text
from aether_infra.cluster.networks import NOBODY

type Synthesize = Callable[[str], dict[str, Any]]
TABLE = f"{NETWORK}/routeTables/apps"
GROUP = f"{NETWORK}/networkSecurityGroups/baseline"
NAT = "userAssignedNATGateway"
UDR = "userDefinedRouting"
VM = f'{CONFIG}compute = "vm"\n'
IGNORED = "network_profile[0].outbound_type"


def routed(routes: dict[str, str] | None, *, has_gateway: bool) -> dict[str, Any]:
    subnet = {
        "routeTable": None if routes is None else {"id": TABLE},
        "natGateway": has_gateway and {"id": "n"},
    }
    table = {"routes": [{"addressPrefix": cidr, "nextHopType": hop} for cidr, hop in (routes or {}).items()]}
    return {SUBNET.lower(): subnet, TABLE.lower(): table}


@pytest.mark.parametrize(
    ("routes", "has_gateway", "fitting", "is_default"),
    [
        (None, True, NAT, True),
        ({"0.0.0.0/0": "Internet"}, True, NAT, False),
        ({"192.168.0.0/16": "VirtualAppliance"}, True, NAT, False),
        ({"0.0.0.0/0": "VirtualAppliance"}, True, UDR, True),
        ({"0.0.0.0/0": "VirtualNetworkGateway"}, False, UDR, True),
        ({"0.0.0.0/0": "Internet"}, False, "loadBalancer", False),
        (None, False, "loadBalancer", False),
    ],
)
def test_doctor_names_the_outbound_type(
    routes: dict[str, str] | None, fitting: str, *, has_gateway: bool, is_default: bool
) -> None:
    resources = routed(routes, has_gateway=has_gateway)
    result, *_ = read_subnet(resources, CONFIG).check_routes()
    assert not result.needed
    assert re.findall('set outbound_type = "(.*)"', result.fix) == ([] if is_default else [fitting])
    result, *_ = read_subnet(resources, f'{CONFIG}outbound_type = "{fitting}"').check_routes()
    assert str(result) == f"ok       egress of subnet_id with {fitting}"
    assert bool(next(read_subnet(resources, VM).check_routes()).fix) == (fitting == "loadBalancer")


@pytest.mark.parametrize("config", [CONFIG, VM], ids=["aks", "vm"])
def test_routes_that_drop_packets_or_cannot_be_read_do_not_pass(config: str) -> None:
    resources = routed({"0.0.0.0/0": "None"}, has_gateway=True)
    assert "drops all packets" in next(read_subnet(resources, config).check_routes()).fix
    del resources[TABLE.lower()]
    assert next(read_subnet(resources, config).check_routes()).fix.startswith("not checked")


FIREWALL = {"0.0.0.0/0": "VirtualAppliance"}
OFFICE = "198.51.100.0/24"


def check_routes(routes: dict[str, str] | None, clients: str) -> list[str]:
    subnet = read_subnet(routed(routes, has_gateway=False), VM)
    section = evolve(subnet.section, allowed_cidrs=(clients,))
    return list(map(str, evolve(subnet, section=section).check_routes()))


@pytest.mark.parametrize(
    ("routes", "clients", "verdict"),
    [
        (FIREWALL, "0.0.0.0/0", "MISSING"),
        (FIREWALL, OFFICE, "MISSING"),
        ({"0.0.0.0/0": "VirtualNetworkGateway"}, OFFICE, "MISSING"),
        ({"0.0.0.0/1": "VirtualAppliance", "128.0.0.0/1": "VirtualAppliance"}, OFFICE, "MISSING"),
        (FIREWALL | {"AzureFrontDoor.Backend": "Internet"}, "0.0.0.0/0", "warning"),
        (FIREWALL | {OFFICE: "Internet"}, OFFICE, "ok"),
        ({"192.168.0.0/16": "VirtualAppliance"}, "0.0.0.0/0", "ok"),
        (FIREWALL, "10.0.0.0/8", None),
        (FIREWALL, NOBODY, None),
    ],
)
def test_a_firewall_drops_the_replies_of_a_public_address(
    routes: dict[str, str], clients: str, verdict: str | None
) -> None:
    _, *replies = check_routes(routes, clients)
    assert [each.split()[0] for each in replies] == ([verdict] if verdict else [])


def test_a_firewall_is_advised_only_without_public_clients() -> None:
    assert "firewall" in check_routes(None, "10.0.0.0/8")[0]
    assert "firewall" not in check_routes(None, OFFICE)[0]


def rule(priority: int, access: str, source: str, ports: str = "*", **others: Any) -> dict[str, Any]:
    return {
        "priority": priority,
        "access": access,
        "direction": "Inbound",
        "protocol": "*",
        "sourceAddressPrefix": source,
        "destinationAddressPrefix": "*",
        "destinationPortRange": ports,
    } | others


DEFAULT_RULES = [
    rule(65000, "Allow", "VirtualNetwork", destinationAddressPrefix="VirtualNetwork"),
    rule(65001, "Allow", "AzureLoadBalancer"),
    rule(65500, "Deny", "*"),
    rule(65000, "Allow", "VirtualNetwork", destinationAddressPrefix="VirtualNetwork", direction="Outbound"),
    rule(65001, "Allow", "*", destinationAddressPrefix="Internet", direction="Outbound"),
    rule(65500, "Deny", "*", direction="Outbound"),
]
"""Source: https://learn.microsoft.com/en-us/azure/virtual-network/network-security-groups-overview"""
CLIENTS = "TCP port 80 from Internet"
NODES = "all traffic from 10.9.0.0/22"
EVERYTHING = [CLIENTS, "all traffic from AzureLoadBalancer", NODES, "all traffic from 10.244.0.0/16"]
NO_PODS = [each for each in EVERYTHING if "AzureLoadBalancer" not in each]


def list_missing(config: str, stack: dict[str, Any], rules: list[Any] | None, **others: Any) -> list[str]:
    """The rules that `doctor` prints for a group. None is a group that it cannot read."""
    resources = {SUBNET.lower(): {"addressPrefix": "10.9.0.0/22", "networkSecurityGroup": {"id": GROUP}}}
    if rules is not None:
        resources[GROUP.lower()] = {"securityRules": rules, "defaultSecurityRules": DEFAULT_RULES}
    own = stack["resource"]["azurerm_network_security_rule"].values()
    [result] = read_subnet(resources | others, config).check_security_group(own)
    assert not result.needed
    return sorted(re.findall("allow (.*) to any destination", result.fix))


@pytest.mark.parametrize(
    ("rules", "missing"),
    [
        ([], [CLIENTS]),
        ([rule(100, "Allow", "*", "80", protocol="Tcp")], []),
        ([rule(100, "Allow", "Internet", "", destinationPortRanges=["443", "79-81"])], []),
        ([rule(100, "Allow", "*", "80", protocol="Udp")], [CLIENTS]),
        ([rule(100, "Allow", "*", "80", direction="Outbound")], [CLIENTS]),
        ([rule(100, "Allow", "198.51.100.0/24")], [CLIENTS]),
        ([rule(100, "Allow", "*", destinationAddressPrefix="10.9.0.0/22")], [CLIENTS]),
        ([rule(200, "Allow", "*"), rule(100, "Deny", "Internet")], [CLIENTS]),
        ([rule(200, "Allow", "*"), rule(100, "Deny", "*", "22")], []),
        ([rule(200, "Allow", "*"), rule(100, "Deny", "10.9.0.0/16", "8090")], [NODES]),
        ([rule(4096, "Deny", "*")], EVERYTHING),
        ([rule(100, "Allow", "*", destinationAddressPrefix="10.9.0.0/22"), rule(4096, "Deny", "*")], NO_PODS),
        (None, EVERYTHING),
    ],
)
def test_doctor_prints_the_rules_that_the_group_lacks(
    rules: list[Any] | None, missing: list[str], synthesize: Synthesize
) -> None:
    assert list_missing(CONFIG, synthesize(CONFIG)["azure"], rules) == sorted(missing)


def test_a_closed_cluster_needs_no_rule_for_clients() -> None:
    own = {
        "callers": {"access": "Allow", "destination_port_range": "80", "source_address_prefixes": [NOBODY]}
    }
    assert list_missing(CONFIG, {"resource": {"azurerm_network_security_rule": own}}, []) == []


def test_outbound_rules_must_not_separate_the_nodes() -> None:
    def check(*rules: Any) -> list[str]:
        resources = {
            SUBNET.lower(): {"addressPrefix": "10.9.0.0/22", "networkSecurityGroup": {"id": GROUP}},
            GROUP.lower(): {"securityRules": list(rules), "defaultSecurityRules": DEFAULT_RULES},
        }
        between_nodes = {"access": "Allow", "destination_port_range": "*"}
        return [
            each.fix for each in read_subnet(resources, VM).check_security_group([between_nodes]) if each.fix
        ]

    deny = rule(4096, "Deny", "*", direction="Outbound")
    [fix] = check(deny)
    source, destination = re.findall(r"[\d.]+/\d+", fix)
    allow = rule(100, "Allow", source, destinationAddressPrefix=destination, direction="Outbound")
    assert check(deny, allow) == []


@pytest.mark.further
def test_the_printed_rules_are_enough_for_vms(synthesize: Synthesize) -> None:
    config = f'{VM}management_cidrs = ["10.1.0.0/16"]'
    stack = synthesize(config)["azure"]
    bastion = {SUBNET.replace("/apps", "/AzureBastionSubnet").lower(): {"addressPrefixes": ["10.9.9.0/26"]}}
    rules = [rule(4096, "Deny", "*")]
    missing = list_missing(config, stack, rules, **bastion)
    assert set(missing) - set(list_missing(config, stack, rules)) == {
        "TCP port 8070 from 10.9.9.0/26",
        "TCP port 8080 from 10.9.9.0/26",
    }
    assert {"TCP port 8070 from Internet", "TCP port 8080 from 10.1.0.0/16", NODES} < set(missing)
    for priority, line in enumerate(missing, 100):
        port = re.findall(r"port (\d+)", line) or ["*"]
        rules.append(rule(priority, "Allow", line.split()[-1], *port))
    assert list_missing(config, stack, rules, **bastion) == []


@pytest.mark.further
def test_doctor_reads_the_subnet_even_without_the_quotas(
    synthesize: Synthesize, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    subnet = {"routeTable": {"id": TABLE}, "natGateway": {"id": "n"}, "networkSecurityGroup": {"id": GROUP}}
    answers = {
        "az network vnet subnet show": subnet | {"addressPrefix": "10.9.0.0/22"},
        "az network route-table show": {"routes": []},
        "az network nsg show": {"securityRules": [], "defaultSecurityRules": DEFAULT_RULES},
    }
    cloud_cli.install(tmp_path, answers)
    monkeypatch.setenv("PATH", str(tmp_path), prepend=os.pathsep)
    preflight = load_preflight(load_config_text(CONFIG).section("azure"))
    preflight.stack = synthesize(CONFIG)["azure"]
    quotas, egress, *_, group = map(str, preflight.check_account())
    assert quotas.startswith("warning  VM sizes and quotas: not checked")
    assert egress.endswith(f'set outbound_type = "{NAT}"')
    assert group.startswith("warning  security group baseline of subnet_id")
    assert group.endswith(f"allow {CLIENTS} to any destination")


def test_without_the_key_a_cluster_keeps_its_type_and_a_plan_reads_no_routes(synthesize: Synthesize) -> None:
    stack = synthesize(CONFIG)["azure"]
    [cluster] = stack["resource"]["azurerm_kubernetes_cluster"].values()
    assert IGNORED in cluster["lifecycle"]["ignore_changes"]
    assert not {"azurerm_route_table", "azurerm_network_security_group"} & stack["data"].keys()
    assert (
        len([name for name in stack["check"] if re.search("outbound-type|subnet-security-group", name)]) == 2
    )


@pytest.mark.further
def test_the_key_sets_the_type(synthesize: Synthesize) -> None:
    stack = synthesize(f'{CONFIG}outbound_type = "{NAT}"\nallowed_cidrs = ["10.0.0.0/8"]')["azure"]
    [cluster] = stack["resource"]["azurerm_kubernetes_cluster"].values()
    assert cluster["network_profile"]["outbound_type"] == NAT
    assert IGNORED not in cluster["lifecycle"]["ignore_changes"]
    assert "check" not in stack
