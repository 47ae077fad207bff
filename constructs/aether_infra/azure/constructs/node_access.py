"""The security group and load balancer addresses of a cluster."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

from cdktf import ITerraformDependable, TerraformLocal
from cdktf_cdktf_provider_azurerm.subnet_network_security_group_association import (
    SubnetNetworkSecurityGroupAssociation,
)
from constructs import Construct

from aether_infra.azure.constructs.load_balancer import Address
from aether_infra.azure.constructs.network import AnyNetwork, ExistingNetwork, Network
from aether_infra.azure.constructs.resource_group import AnyResourceGroup
from aether_infra.azure.constructs.security_group import SecurityGroup
from aether_infra.cluster.networks import ANYWHERE, NOBODY
from aether_infra.terraform.addresses import Port, find_internal_port
from aether_infra.terraform.builtin import ListCheck
from aether_infra.terraform.pinning import pin_address_type
from aether_infra.terraform.strings import to_expression, to_token
from aether_infra.terraform.tree import once_per_construct

SUBNET_HAS_GROUP: Final = (
    "The existing subnet has its own network security group, which by default blocks the internet. A plan does not "
    "read that group: `aether-infra doctor --account` does. Public clients need these inbound rules there:"
)


class NodeAccess(Construct):
    """The security group of the nodes' VMs, and the addresses at which clients reach the nodes.

    Azure Load Balancer preserves client IP addresses, so the security group controls who can reach the nodes.
    `application_port` and `management_port` are ports of the VMs. `VmCluster` documents the other arguments.

    Attributes:
        allowed_cidrs: CIDR ranges that can reach the applications.
        security_group: the security group.
        address: the main address, if any.
        addresses: the address of each exposed port, `application` or `management`.
    """

    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        resource_group: AnyResourceGroup,
        network: AnyNetwork,
        application_port: int,
        management_port: int,
        public: bool,
        allowed_cidrs: Sequence[str] | None,
        management_cidrs: Sequence[str],
        address: Address | None,
        internal_address: Address | None,
        protect: bool,
    ) -> None:
        super().__init__(scope, id_)
        if allowed_cidrs is None:
            allowed_cidrs = [ANYWHERE if public else network.cidr]
        self.allowed_cidrs = list(allowed_cidrs)
        self.security_group = SecurityGroup(
            self, "security-group", name=f"{name}-nodes", resource_group=resource_group
        )
        self._name = name
        self._network = network
        self._ingress = {
            "callers": (self.allowed_cidrs, application_port),
            "operators": (list(management_cidrs), management_port),
            "bastion": ([network.bastion_cidr] if network.bastion_cidr else [], management_port),
        }
        self._allow_clients()
        self._join_neighbors()
        add_address = partial(Address, self, name=name, resource_group=resource_group, network=network)
        if address is None and (allowed_cidrs or management_cidrs):
            address = add_address("address", public=public, protect=protect)
        self.address = address
        self._clients: dict[Port, Sequence[str]] = {
            "application": allowed_cidrs,
            "management": management_cidrs,
        }
        self.addresses = self._assign_addresses(
            self._clients, lambda: internal_address or add_address("internal-address")
        )
        self._pin_address(protect=protect)
        if isinstance(network, ExistingNetwork):
            self._warn_of_subnet_group(
                network, {"application": application_port, "management": management_port}
            )

    def _allow_clients(self) -> None:
        self.security_group.allow("health-checks", priority=110, service_tag="AzureLoadBalancer")
        for source, priority in (("callers", 120), ("operators", 130)):
            cidrs, port = self._ingress[source]
            if cidrs:
                self.security_group.allow(source, priority=priority, cidrs=cidrs, port=port)

    def _join_neighbors(self) -> None:
        """Let this cluster's clients through the security group that another cluster has attached to the subnet."""
        self._neighbors = _clusters_in(self._network)
        self._neighbors.append(self)
        self._is_on_subnet = False
        if owner := self._find_subnet_owner():
            self._admit(self, owner)

    def _assign_addresses(
        self, clients: Mapping[Port, Sequence[str]], get_internal: Callable[[], Address]
    ) -> dict[Port, Address]:
        """Give each exposed port the main address, unless that is public and all clients of the port are private."""
        if not self.address:
            return {}
        addresses = {port: self.address for port, cidrs in clients.items() if cidrs}
        internal = find_internal_port(clients)
        if internal and self.address.public_ip:
            addresses[internal] = get_internal()
        return addresses

    def _pin_address(self, *, protect: bool) -> None:
        if used := self.addresses.get("application"):
            beside = (
                "" if used is self.address else " in addition to a public one"
            )  # on a second load balancer
            kind = "a public address" if used.public_ip else f"a private address{beside}"
            pin_address_type(self, "application", kind, protect=protect)

    def _warn_of_subnet_group(self, network: ExistingNetwork, ports: Mapping[Port, int]) -> None:
        """Print the rules for public clients in each plan. Azure's default rules admit the private ones."""
        public = [
            {"port": ports[port], "cidrs": list(self._clients[port])}
            for port, address in self.addresses.items()
            if address.public_ip and list(self._clients[port]) != [NOBODY]
        ]
        if not public:
            return
        # Each list stays a list, so that an exported module can replace it with a variable.
        clients = TerraformLocal(self, "public-clients", public).fqn
        # A network in another stack has this output only after that stack's next apply.
        has_group = f"try(length({to_expression(network.subnet.network_security_group_id)}), 0) > 0"
        rule = 'format("allow TCP port %v from %s to any destination", each.port, join(", ", each.cidrs))'
        rules = f"[for each in {to_expression(clients)} : {rule} if {has_group}]"
        needed = TerraformLocal(self, "subnet-rules", to_token(f"nonsensitive(sensitive({rules}))"))
        ListCheck(self, "subnet-security-group", needed.fqn, SUBNET_HAS_GROUP)

    def guard_subnet(self) -> list[ITerraformDependable]:
        """Attach the security group to the subnet, unless it is an existing subnet or already has one."""
        if not isinstance(self._network, Network) or self._find_subnet_owner():
            return []
        self._is_on_subnet = True
        for earlier in self._neighbors[:-1]:
            self._admit(earlier, self)
        association = SubnetNetworkSecurityGroupAssociation(
            self,
            "subnet",
            subnet_id=self._network.subnet_id,
            network_security_group_id=self.security_group.group.id,
            depends_on=self.security_group.rules,
        )
        return [association]

    def _find_subnet_owner(self) -> NodeAccess | None:
        return next((each for each in self._neighbors if each._is_on_subnet), None)  # noqa: SLF001

    def _admit(self, other: NodeAccess, owner: NodeAccess) -> None:
        """Allow another cluster's clients in the subnet's security group. That cluster's own group still applies."""
        first = 1000 + 10 * self._neighbors.index(other)
        for priority, (source, (cidrs, port)) in enumerate(other._ingress.items(), first):
            if cidrs:
                name = f"{other._name}-{source}"
                owner.security_group.allow(
                    name, priority=priority, cidrs=cidrs, port=port, scope=self, movable=True
                )

    @property
    def application_url(self) -> str:
        """URL of the deployed applications, or an empty string if they are not exposed."""
        address = self.addresses.get("application")
        return address.url if address else ""


@once_per_construct
def _clusters_in(_network: Construct) -> list[NodeAccess]:
    """The clusters that use a network so far, in creation order."""
    return []
