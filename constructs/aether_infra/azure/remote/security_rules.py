"""Evaluates the rules of a network security group. The matching rule with the lowest priority number decides.

Source: https://learn.microsoft.com/en-us/azure/virtual-network/network-security-groups-overview (as of 2027-01).
"""

from collections.abc import Collection, Mapping
from ipaddress import IPv4Network
from typing import Any, Final

from attrs import frozen

from aether_infra.cluster.networks import ANYWHERE, is_private

ALL_PORTS: Final = range(1, 65536)


@frozen
class Flow:
    """Traffic that must reach the nodes' subnet."""

    source: str
    """A CIDR range or a service tag."""
    port: int | None
    """A TCP port; None for all ports and protocols."""

    def __str__(self) -> str:
        traffic = f"TCP port {self.port}" if self.port else "all traffic"
        return f"allow {traffic} from {self.source} to any destination"


@frozen
class SubnetGroup:
    """The security group of a subnet."""

    description: Mapping[str, Any]
    subnet_cidr: str
    node_ports: Collection[int]
    """A rule that denies one of these blocks a flow on all ports. A rule against SSH, for example, does not."""
    has_floating_ip: bool
    """Whether packets from the internet keep the load balancer's public address as their destination."""
    pod_cidr: str | None
    """Packets between pods are not encapsulated, so the group sees these addresses too."""

    def admits(self, flow: Flow, direction: str = "Inbound") -> bool:
        """Whether a flow reaches each of its destinations."""
        return all(self._admits_to(each, flow, direction) for each in self._list_destinations(flow))

    def _list_destinations(self, flow: Flow) -> list[str]:
        if self.has_floating_ip and _contains("Internet", flow.source):
            return ["Internet"]
        if self.pod_cidr and flow.source in {self.subnet_cidr, self.pod_cidr}:
            return [self.subnet_cidr, self.pod_cidr]
        return [self.subnet_cidr]

    def _admits_to(self, destination: str, flow: Flow, direction: str) -> bool:
        """Whether one rule allows all of a flow, and no earlier one denies its whole source."""
        rules = [*self.description["securityRules"], *self.description["defaultSecurityRules"]]
        for rule in sorted(rules, key=lambda each: each["priority"]):
            if rule["direction"] != direction or not _has_addresses(rule, flow.source, destination):
                continue
            if rule["access"] == "Allow" and _has_all_ports(rule, flow):
                return True
            if rule["access"] == "Deny" and self._has_any_port(rule, flow):
                return False
        return False

    def _has_any_port(self, rule: Mapping[str, Any], flow: Flow) -> bool:
        protocols = {"*", "tcp"} if flow.port else {"*", "tcp", "udp"}
        ports = [flow.port] if flow.port else self.node_ports
        is_listed = any(port in each for port in ports for each in _list_ports(rule))
        return is_listed and rule["protocol"].lower() in protocols


def _has_addresses(rule: Mapping[str, Any], source: str, destination: str) -> bool:
    sources = _list_values(rule, "sourceAddressPrefix", "sourceAddressPrefixes")
    destinations = _list_values(rule, "destinationAddressPrefix", "destinationAddressPrefixes")
    has_source = any(_contains(each, source) for each in sources)
    return has_source and any(_contains(each, destination) for each in destinations)


def _has_all_ports(rule: Mapping[str, Any], flow: Flow) -> bool:
    if flow.port is None:
        is_complete = any(len(each) >= len(ALL_PORTS) for each in _list_ports(rule))
        return is_complete and rule["protocol"] == "*"
    return rule["protocol"].lower() in {"*", "tcp"} and any(flow.port in each for each in _list_ports(rule))


def _list_ports(rule: Mapping[str, Any]) -> list[range]:
    values = _list_values(rule, "destinationPortRange", "destinationPortRanges")
    bounds = (each.split("-") for each in values)
    return [ALL_PORTS if each == ["*"] else range(int(each[0]), int(each[-1]) + 1) for each in bounds]


def _list_values(rule: Mapping[str, Any], singular: str, plural: str) -> list[str]:
    return [rule[singular]] if rule.get(singular) else rule.get(plural) or []


def _contains(prefix: str, addresses: str) -> bool:
    """Whether a rule's prefix includes a range or a tag. A private range is assumed to be in a connected network."""
    if prefix.lower() in {"*", ANYWHERE, addresses.lower()}:
        return True
    if not addresses[0].isdigit():
        return False
    if prefix.lower() in {"internet", "virtualnetwork"}:
        return is_private(addresses) == (prefix.lower() == "virtualnetwork")
    try:
        return IPv4Network(addresses).subnet_of(IPv4Network(prefix, strict=False))
    except ValueError:  # Another tag, or IPv6.
        return False
