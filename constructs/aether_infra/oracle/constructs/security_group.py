"""Network security groups."""

from collections import Counter
from typing import Any, Final, Literal

from cdktf import Annotations, ITerraformIterator, TerraformResourceLifecycle, Token
from constructs import Construct

from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.tokens import contains_token, is_unknown
from aether_infra.oracle.bindings.core_network_security_group import CoreNetworkSecurityGroup
from aether_infra.oracle.bindings.core_network_security_group_security_rule import (
    CoreNetworkSecurityGroupSecurityRule as Rule,
)
from aether_infra.oracle.constructs.compartment import Compartment
from aether_infra.oracle.constructs.network import AnyNetwork
from aether_infra.terraform.argument_checks import find_references, iterate_list, reject
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.replacement import defer_deletion

type Ports = int | tuple[int, int] | None
PROTOCOLS: Final = {"all": "all", "icmp": "1", "tcp": "6", "udp": "17"}
"""Maps protocol names to IANA numbers."""
RULES_QUOTA: Final = 120
"""The default service limit for the rules of a group, which Oracle raises on request. Source:
https://www.ateam-oracle.com/oracle-ai-databaseaws-and-custom-nsg (as of 2026-12)."""


class SecurityGroup(Construct):
    """A network security group that blocks all traffic until you add rules.

    Args:
        compartment: its compartment.
        name: its display name.
        network: its VCN.

    Attributes:
        rules: its rules. Resources that need the traffic must depend on them.
    """

    def __init__(
        self, scope: Construct, id_: str, *, compartment: Compartment, name: str, network: AnyNetwork
    ) -> None:
        super().__init__(scope, id_)
        self.name = name
        # Rules have the name of their peer in their construct id, which cannot contain a token.
        self._label = original_node(self).path if contains_token(name) else name
        self.group = CoreNetworkSecurityGroup(
            self,
            "Resource",
            compartment_id=compartment.compartment_id,
            vcn_id=network.network_id,
            display_name=name,
        )
        self.rules: list[Rule] = []
        self._unknown_networks: Counter[int] = Counter()
        # Path MTU discovery needs ICMP "fragmentation needed". Without it, large packets make connections hang.
        self.add_rule("INGRESS", "anywhere", ANYWHERE, protocol="icmp")
        self.add_rule("EGRESS", "anywhere", ANYWHERE, protocol="icmp")

    @property
    def id(self) -> str:
        """OCID of the security group."""
        return self.group.id

    def allow_from(self, source: SecurityGroup, protocol: str = "all", ports: Ports = None) -> None:
        """Allow traffic from a security group, which may be this one, by adding a rule to both groups.

        Args:
            source: the source group.
            protocol: `all`, `icmp`, `tcp` or `udp`.
            ports: a port, or the first and last port of a range. Default: all.
        """
        self.add_rule(
            "INGRESS", source._label, source.id, "NETWORK_SECURITY_GROUP", protocol=protocol, ports=ports
        )
        source.add_rule(
            "EGRESS", self._label, self.id, "NETWORK_SECURITY_GROUP", protocol=protocol, ports=ports
        )

    def add_ingress_rule(self, cidr: str, port: int) -> None:
        """Allow TCP traffic from a CIDR range. New rules are created before the old ones are deleted."""
        name = cidr
        each = None
        if is_unknown([cidr]):  # the token stands for a whole list
            each = iterate_list([cidr])
            cidr = Token.as_string(each.value)
        if Token.is_unresolved(cidr):  # a construct id cannot contain a token
            self._unknown_networks[port] += 1
            name = (
                "network" if self._unknown_networks[port] == 1 else f"network-{self._unknown_networks[port]}"
            )
        self.add_rule("INGRESS", name, cidr, ports=port, for_each=each)
        self.rules[-1].lifecycle = TerraformResourceLifecycle(create_before_destroy=True)
        defer_deletion(self.rules[-1])

    def allow_services(self, network: AnyNetwork, services: str) -> None:
        """Allow all egress to the VCN, and HTTPS to Oracle's services and, with a NAT gateway, to the internet.

        Args:
            network: the VCN.
            services: the service CIDR label of Oracle's services in the region.
        """
        self.add_rule("EGRESS", "network", network.cidr)
        self.add_rule("EGRESS", "services", services, "SERVICE_CIDR_BLOCK", ports=443)
        if network.nat:
            self.add_rule("EGRESS", "internet", ANYWHERE, ports=443)

    def add_rule(
        self,
        direction: Literal["EGRESS", "INGRESS"],
        name: str,
        peer: str,
        type_: str = "CIDR_BLOCK",
        *,
        protocol: str = "tcp",
        ports: Ports = None,
        for_each: ITerraformIterator | None = None,
    ) -> None:
        """Add a rule.

        Args:
            direction: `INGRESS` or `EGRESS`.
            name: a name for the peer, used in the rule's construct id and description.
            peer: the source or destination: a CIDR range, a security group's OCID, or a service CIDR label.
            type_: the peer's type: `CIDR_BLOCK`, `NETWORK_SECURITY_GROUP` or `SERVICE_CIDR_BLOCK`.
            protocol: `all`, `icmp`, `tcp` or `udp`.
            ports: a port, or the first and last port of a range. Default: all.
            for_each: an iterator that `peer` refers to, to create one rule per item.
        """
        reject(find_references(direction=direction, name=name, protocol=protocol))
        first, last = ports if isinstance(ports, tuple) else (ports, ports)
        end = "source" if direction == "INGRESS" else "destination"
        options: dict[str, Any] = {end: peer, f"{end}_type": type_}
        if protocol == "icmp":
            options["icmp_options"] = {"type": 3, "code": 4}
        elif first:
            options |= {f"{protocol}_options": {"destination_port_range": {"min": first, "max": last}}}
        range_ = f"{first}" if first == last else f"{first}-{last}"
        words = ["from" if end == "source" else "to", name, protocol, *([range_] if first else [])]
        rule = Rule(
            self,
            "-".join(words).replace("/", "_"),
            network_security_group_id=self.id,
            direction=direction,
            description=" ".join(words),
            protocol=PROTOCOLS[protocol],
            for_each=for_each,
            **options,
        )
        self.rules.append(rule)
        if len(self.rules) == RULES_QUOTA + 1:
            Annotations.of(self).add_warning(
                f"has more rules than the default limit of {RULES_QUOTA}, because each CIDR range needs one for each "
                "port: request an increase, or pass fewer, larger ranges"
            )
