"""New and existing virtual networks."""

from functools import cached_property
from ipaddress import IPv4Network
from typing import Final, Unpack

from cdktf import Fn, ITerraformDependable, Op, Token
from cdktf_cdktf_provider_azurerm.data_azurerm_subnet import DataAzurermSubnet
from cdktf_cdktf_provider_azurerm.data_azurerm_virtual_network import DataAzurermVirtualNetwork
from cdktf_cdktf_provider_azurerm.nat_gateway import NatGateway
from cdktf_cdktf_provider_azurerm.nat_gateway_public_ip_association import NatGatewayPublicIpAssociation
from cdktf_cdktf_provider_azurerm.public_ip import PublicIp
from cdktf_cdktf_provider_azurerm.subnet import Subnet
from cdktf_cdktf_provider_azurerm.subnet_nat_gateway_association import SubnetNatGatewayAssociation
from cdktf_cdktf_provider_azurerm.virtual_network import VirtualNetwork
from constructs import Construct

from aether_infra.azure.config import BASTION_SUBNET, DEFAULTS, ZONES, AzureConfig
from aether_infra.azure.constructs.resource_group import AnyResourceGroup, id_part, id_prefix, placement
from aether_infra.config.keys import check_of
from aether_infra.terraform.argument_checks import check_argument
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.pinning import pin_value
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import to_token

BASTION_BITS: Final = 26
"""Prefix length of the subnet that Azure Bastion requires. Source:
https://learn.microsoft.com/en-us/azure/bastion/configuration-settings#subnet (as of 2026-11).
"""
NOWHERE: Final = "192.0.2.0/32"
"""A range that is reserved for documentation, so that no packet comes from it."""


class Network(Component):
    """A new virtual network with a private subnet for the nodes and a NAT gateway for egress.

    Args:
        resource_group: its resource group.
        name: prefix of the resource names. Default: the construct id.
        cidr: a CIDR range from /8 to /24. The nodes' subnet takes the first quarter; the rest is free.
        zonal: whether the location has availability zones. If so, IP addresses are zone-redundant.
        protect: whether Terraform blocks deleting the network and the NAT gateway's address.

    Attributes:
        virtual_network: the virtual network.
        subnet: the nodes' subnet.
        subnet_cidr: CIDR range of the nodes' subnet.
        bastion_cidr: CIDR range reserved for an Azure Bastion subnet, which you can create.
        zones: the availability zones of zone-redundant addresses, or None.
        public_ip: the NAT gateway's public address.
        egress: the resources that give the subnet internet access. VMs must depend on them.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        resource_group: AnyResourceGroup,
        name: str | None = None,
        cidr: str = DEFAULTS.vpc_cidr,
        zonal: bool = True,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_argument("cidr", cidr, check_of(AzureConfig, "vpc_cidr"))
        super().__init__(scope, id_, **meta)
        name = name or original_node(self).id
        place = placement(resource_group)
        self.claim_name("virtual network", name, resource_group)
        self.cidr = cidr
        self.zones = list(ZONES) if zonal else None
        self.virtual_network = VirtualNetwork(
            self, "Resource", name=f"{name}-network", address_space=[cidr], **place
        )
        self.subnet_cidr, self.bastion_cidr = _split_range(cidr)
        self._pin_range()
        self.subnet = Subnet(
            self,
            "nodes",
            name="nodes",
            resource_group_name=resource_group.name,
            virtual_network_name=self.virtual_network.name,
            address_prefixes=[self.subnet_cidr],
            default_outbound_access_enabled=False,
        )
        self.public_ip = PublicIp(
            self,
            "nat-address",
            name=f"{name}-nat",
            allocation_method="Static",
            sku="Standard",
            zones=self.zones,
            **place,
        )
        for resource in (self.virtual_network, self.subnet, self.public_ip):
            add_protection(resource, protect=protect)
        self.egress = self._add_nat_gateway(name, resource_group)
        self._finish(resource_group)

    def _pin_range(self) -> None:
        if not Token.is_unresolved(self.cidr):
            message = (
                f"The network uses the range ${{self.output.value}}. Azure cannot change it to {self.cidr} while it "
                "contains VMs. Revert the change, or create a new cluster."
            )
            pin_value(self, "cidr", self.cidr, message)

    def _add_nat_gateway(self, name: str, resource_group: AnyResourceGroup) -> list[ITerraformDependable]:
        """Add the gateway, and return its associations with the address and the subnet."""
        gateway = NatGateway(
            self,
            "nat-gateway",
            name=f"{name}-nat",
            sku_name="Standard",
            idle_timeout_in_minutes=10,
            **placement(resource_group),
        )
        return [
            NatGatewayPublicIpAssociation(
                self, "nat-gateway-address", nat_gateway_id=gateway.id, public_ip_address_id=self.public_ip.id
            ),
            SubnetNatGatewayAssociation(
                self, "nat-gateway-subnet", nat_gateway_id=gateway.id, subnet_id=self.subnet.id
            ),
        ]

    @property
    def network_id(self) -> str:
        """ID of the virtual network."""
        return self.virtual_network.id

    @property
    def subnet_id(self) -> str:
        """ID of the nodes' subnet."""
        return self.subnet.id

    @property
    def outbound_type(self) -> str:
        """The subnet's egress path, as an AKS outbound type."""
        return "userAssignedNATGateway"


class ExistingNetwork(Component):
    """An existing subnet for the nodes. It needs a NAT gateway, or a route table with a route to the internet.

    Args:
        subnet_id: ID of the subnet. It must be in the same subscription and location as the VMs.
        zonal: whether the location has availability zones.

    Attributes:
        subnet: the subnet's data source.
    """

    @validated(extends=Component)
    def __init__(
        self, scope: Construct, id_: str, *, subnet_id: str, zonal: bool = True, **meta: Unpack[MetaArguments]
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.zones = list(ZONES) if zonal else None
        self.subnet_id = subnet_id
        self._is_known = not Token.is_unresolved(subnet_id) and not meta.get("depends_on")
        self.subnet = DataAzurermSubnet(
            self,
            "Resource",
            name=id_part(subnet_id, 10),
            virtual_network_name=id_part(subnet_id, 8),
            resource_group_name=id_part(subnet_id, 4),
        )
        self.subnet_cidr = self.cidr = Token.as_string(Fn.element(self.subnet.address_prefixes, 0))
        self.egress: list[ITerraformDependable] = []

    @cached_property
    def bastion_cidr(self) -> str:
        """CIDR range of the network's Azure Bastion subnet; empty if the network is unknown until apply."""
        if not self._is_known:  # `count` must be known at plan time
            return ""
        name = id_part(self.subnet_id, 8)
        group = id_part(self.subnet_id, 4)
        network = DataAzurermVirtualNetwork(self, "virtual-network", name=name, resource_group_name=group)
        subnet = DataAzurermSubnet(
            self, "bastion", name=BASTION_SUBNET, virtual_network_name=name, resource_group_name=group
        )
        names = f"data.azurerm_virtual_network.{network.friendly_unique_id}.subnets"
        subnet.add_override("count", f'${{contains({names}, "{BASTION_SUBNET}") ? 1 : 0}}')
        return to_token(
            f'try(data.azurerm_subnet.{subnet.friendly_unique_id}[0].address_prefixes[0], "{NOWHERE}")'
        )

    @property
    def network_id(self) -> str:
        """ID of the virtual network."""
        return id_prefix(self.subnet_id, 9)

    @property
    def outbound_type(self) -> str:
        """The likely AKS outbound type. The subnet's data source shows neither its routes nor a NAT gateway."""
        length = Fn.try_([Fn.length_of(self.subnet.route_table_id), 0])
        outbound = Fn.conditional(Op.gte(length, 1), "userDefinedRouting", "userAssignedNATGateway")
        return Token.as_string(outbound)


type AnyNetwork = Network | ExistingNetwork


def _split_range(cidr: str) -> tuple[str, str]:
    """The ranges of the nodes' subnet, which is the first quarter, and of a Bastion's, which is at the end."""
    if Token.is_unresolved(cidr):
        bastion = Fn.cidrhost(cidr, -(2 ** (32 - BASTION_BITS)))
        return Token.as_string(Fn.cidrsubnet(cidr, 2, 0)), f"{bastion}/{BASTION_BITS}"
    addresses = IPv4Network(cidr)
    return str(next(addresses.subnets(2))), str(IPv4Network(f"{addresses[-1]}/{BASTION_BITS}", strict=False))
