"""The check of `doctor` for the network ACLs of existing subnets.

An ACL filters what enters and leaves a subnet, and the matching rule with the lowest number decides. It is stateless,
so replies need rules too. Source: https://docs.aws.amazon.com/vpc/latest/userguide/nacl-rules.html (as of 2027-01).
"""

from collections.abc import Iterator, Mapping, Sequence
from ipaddress import IPv4Address, IPv4Network
from itertools import product
from typing import Final

from attrs import field, frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.config.aether_config import AetherConfig
from aether_infra.remote.preflight import CheckResult, require

PROTOCOLS: Final = {"TCP": "6", "UDP": "17"}
ALL_PROTOCOLS: Final = "-1"
EPHEMERAL_PORTS: Final = (32768, 60999)
"""The first and the last port from which Linux opens connections."""
LOAD_BALANCER_PORTS: Final = (1024, 65535)
"""The same for a load balancer."""


@frozen
class _Entry:
    rule_number: int
    rule_action: str
    protocol: str
    egress: bool
    cidr_block: str = ""
    """Empty in a rule for IPv6."""
    port_range: dict[str, int] = field(factory=dict)

    def matches(self, protocol: str, port: int, peer: IPv4Address) -> bool:
        if not self.cidr_block or peer not in IPv4Network(self.cidr_block, strict=False):
            return False
        has_port = self.port_range.get("From", port) <= port <= self.port_range.get("To", port)
        return self.protocol == ALL_PROTOCOLS or (self.protocol == PROTOCOLS[protocol] and has_port)


@frozen
class _Association:
    subnet_id: str


@frozen
class _Acl:
    network_acl_id: str
    associations: list[_Association] = field(factory=list)
    entries: list[_Entry] = field(factory=list)

    def allows(self, protocol: str, port: int, peer: IPv4Address, *, egress: bool) -> bool:
        entries = sorted(self.entries, key=lambda each: each.rule_number)
        matching = (each for each in entries if each.egress == egress and each.matches(protocol, port, peer))
        return next((each.rule_action == "allow" for each in matching), False)


@frozen
class _Subnet:
    subnet_id: str
    cidr_block: str = ""


@frozen
class _Flow:
    """Packets from one subnet to a port, or to the first and the last port of a range, in another subnet."""

    source: str
    destination: str
    protocol: str
    ports: tuple[int, ...]


def check_network_acls(aws: AwsCli, section: AwsConfig) -> Iterator[CheckResult]:
    """Check that the nodes can reach each other, and that a public load balancer can reach them."""
    in_vpc = f"Name=vpc-id,Values={section.vpc_id}"
    acls = aws.read(list[_Acl], "ec2 describe-network-acls --filters", in_vpc, at="NetworkAcls")
    subnets = aws.read(list[_Subnet], "ec2 describe-subnets --filters", in_vpc, at="Subnets")
    ranges = {each.subnet_id: IPv4Network(each.cidr_block) for each in subnets if each.cidr_block}
    # The plan rejects a subnet that is not in the VPC.
    flows = [each for each in _list_flows(section) if {each.source, each.destination} <= ranges.keys()]
    for acl in acls:
        own = {each.subnet_id for each in acl.associations}
        if crossing := [each for each in flows if own & {each.source, each.destination}]:
            missing = _list_missing(acl, crossing, ranges)
            lines = "".join(f"\n           {each}" for each in missing)
            fix = (
                f"it blocks the cluster's traffic, and needs these rules, before any that denies them:{lines}"
            )
            yield require(f"network ACL {acl.network_acl_id}", not missing, fix)


def _list_flows(section: AwsConfig) -> Iterator[_Flow]:
    ports = AetherConfig.of(section).aether_cluster(section).ports
    nodes = section.private_subnet_ids
    between_nodes = {"UDP": (ports.cluster, ports.failure_detection), "TCP": (ports.management,)}
    for source, destination in product(nodes, nodes):
        yield from _connect(source, destination, between_nodes, EPHEMERAL_PORTS)
    if section.is_internet_facing and section.application_clients and not section.is_closed_by_default:
        for source, destination in product(section.public_subnet_ids, nodes):
            yield from _connect(source, destination, {"TCP": (ports.application,)}, LOAD_BALANCER_PORTS)


def _connect(
    client: str, server: str, ports: Mapping[str, Sequence[int]], client_ports: tuple[int, int]
) -> Iterator[_Flow]:
    """The requests and the replies between two subnets."""
    if client == server:
        return
    for protocol, numbers in ports.items():
        yield from (_Flow(client, server, protocol, (number,)) for number in numbers)
        yield _Flow(server, client, protocol, client_ports)


def _list_missing(acl: _Acl, flows: Sequence[_Flow], ranges: Mapping[str, IPv4Network]) -> list[str]:
    """The rules that an ACL lacks, each with all its CIDR ranges."""
    own = {each.subnet_id for each in acl.associations}
    missing: dict[str, set[IPv4Network]] = {}
    for flow, egress in product(flows, (False, True)):
        subnet, peer = (flow.source, flow.destination) if egress else (flow.destination, flow.source)
        # AWS reserves the first four addresses of a subnet, and the last one.
        samples = product(flow.ports, (ranges[peer][4], ranges[peer][-2]))
        if subnet in own and not all(acl.allows(flow.protocol, *each, egress=egress) for each in samples):
            traffic = f"{flow.protocol} port {'-'.join(map(str, flow.ports))}"
            rule = f"outbound: allow {traffic} to" if egress else f"inbound: allow {traffic} from"
            missing.setdefault(rule, set()).add(ranges[peer])
    return [f"{rule} {', '.join(map(str, sorted(peers)))}" for rule, peers in sorted(missing.items())]
