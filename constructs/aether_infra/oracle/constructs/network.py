"""New and existing virtual cloud networks (VCNs)."""

import hashlib
from collections.abc import Mapping
from ipaddress import IPv4Network
from typing import Any, Final, Unpack

from cdktf import Fn, Token
from constructs import Construct

from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.tokens import contains_token, is_unknown
from aether_infra.config.keys import check_of
from aether_infra.oracle.bindings.core_default_security_list import CoreDefaultSecurityList
from aether_infra.oracle.bindings.core_internet_gateway import CoreInternetGateway
from aether_infra.oracle.bindings.core_nat_gateway import CoreNatGateway
from aether_infra.oracle.bindings.core_route_table import CoreRouteTable
from aether_infra.oracle.bindings.core_service_gateway import CoreServiceGateway
from aether_infra.oracle.bindings.core_subnet import CoreSubnet
from aether_infra.oracle.bindings.core_vcn import CoreVcn
from aether_infra.oracle.bindings.data_oci_core_services import (
    DataOciCoreServices,
    DataOciCoreServicesServicesOutputReference,
)
from aether_infra.oracle.bindings.data_oci_core_subnet import DataOciCoreSubnet
from aether_infra.oracle.bindings.data_oci_core_vcn import DataOciCoreVcn
from aether_infra.oracle.config import DEFAULTS, OracleConfig
from aether_infra.oracle.constructs.compartment import Compartment
from aether_infra.oracle.constructs.logs import Logs
from aether_infra.terraform.argument_checks import check_argument
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.pinning import pin_value
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import to_expression, to_token

SUBNETS: Final = {"api": (6, 0), "load-balancer": (6, 1), "machines": (2, 1), "nodes": (1, 1)}
"""Maps each subnet's role to the `newbits` and `netnum` arguments of Terraform's `cidrsubnet`."""


class Network(Component):
    """A new VCN with regional subnets.

    Args:
        compartment: its compartment.
        name: its display name. Default: the construct's path.
        cidr: a CIDR range from /16 to /22. The nodes' subnet takes half of it.
        kubernetes: whether to add the subnets that OKE needs for its VMs and its API endpoint.
        public_api: whether the Kubernetes API can have a public address.
        nat: whether the nodes can reach the internet. Without a NAT gateway, they reach only Oracle's services.
        flow_logs: log group for the subnets' flow logs. Default: no logging.
        protect: whether Terraform blocks deleting the VCN, its subnets and its NAT gateway.

    Attributes:
        vcn: the VCN.
        subnets: the subnets by role: `load-balancer` and `nodes`, plus `api` and `machines` for Kubernetes.

    Raises:
        ValueError: `cidr` is invalid.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment: Compartment,
        name: str | None = None,
        cidr: str = DEFAULTS.vpc_cidr,
        kubernetes: bool = True,
        public_api: bool = DEFAULTS.endpoint_public,
        nat: bool = True,
        flow_logs: Logs | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_argument("cidr", cidr, check_of(OracleConfig, "vpc_cidr"))
        super().__init__(scope, id_, **meta)
        self.name = name or original_node(self).path.replace("/", "-")
        self.cidr = cidr
        self.nat = nat
        self.compartment_id = compartment.compartment_id
        self.vcn = CoreVcn(
            self,
            "Resource",
            compartment_id=self.compartment_id,
            cidr_blocks=[cidr],
            display_name=self.name,
            dns_label=dns_label(self.name),
        )
        self.network_id = self.vcn.id
        # Allow no ingress. The egress rule is for a Bastion, which cannot have a network security group.
        CoreDefaultSecurityList(
            self,
            "default-security-list",
            manage_default_resource_id=self.vcn.default_security_list_id,
            egress_security_rules=[{"protocol": "6", "destination": cidr, "destination_type": "CIDR_BLOCK"}],
        )
        self.subnets = self._add_subnets(kubernetes=kubernetes, public_api=public_api, protect=protect)
        self._protect(protect=protect)
        if flow_logs:
            for role, subnet in self.subnets.items():
                flow_logs.add(
                    f"flows-{role}", service="flowlogs", category="all", resource_id=subnet.id, owner=self
                )
        self._finish(compartment, flow_logs)

    def _add_subnets(self, *, kubernetes: bool, public_api: bool, protect: bool) -> dict[str, CoreSubnet]:
        common: dict[str, Any] = {
            "compartment_id": self.compartment_id,
            "vcn_id": self.vcn.id,
            "display_name": self.name,
        }
        tables = self._add_routes(common, protect=protect)
        public = {"load-balancer", "api"} if public_api else {"load-balancer"}
        return {
            role: CoreSubnet(
                self,
                role,
                cidr_block=_subnet_cidr(self.cidr, bits, position),
                dns_label=dns_label(role),
                prohibit_public_ip_on_vnic=role not in public,
                route_table_id=tables["public" if role in public else "private"].id,
                security_list_ids=[self.vcn.default_security_list_id],
                **self._name_after(role, common),
            )
            for role, (bits, position) in SUBNETS.items()
            if kubernetes or role in {"load-balancer", "nodes"}
        }

    def _name_after(self, role: str, arguments: dict[str, Any]) -> dict[str, Any]:
        return arguments | {"display_name": f"{self.name}-{role}"}

    def _protect(self, *, protect: bool) -> None:
        cidr = self.cidr
        if protect and not Token.is_unresolved(cidr):
            message = (
                f"The VCN uses the range ${{self.output.value}}. Changing it to {cidr} would replace all instances at "
                "once. Revert the change, or create a new cluster."
            )
            pin_value(self, "cidr", cidr, message)
        for resource in (self.vcn, *self.subnets.values()):
            add_protection(resource, protect=protect)

    def _add_routes(self, common: dict[str, Any], *, protect: bool) -> dict[str, CoreRouteTable]:
        """Add the gateways, and the route tables `public` and `private`."""
        internet = CoreInternetGateway(self, "internet-gateway", **common)
        services = find_services(self)
        service_gateway = CoreServiceGateway(
            self, "service-gateway", services=[{"service_id": services.id}], **common
        )
        to_services = _route(service_gateway.id, services.cidr_block, "SERVICE_CIDR_BLOCK")
        to_internet = []
        if self.nat:
            gateway = CoreNatGateway(self, "nat-gateway", **common)
            add_protection(gateway, protect=protect)
            to_internet = [_route(gateway.id)]
        return {
            kind: CoreRouteTable(self, f"{kind}-routes", route_rules=routes, **self._name_after(kind, common))
            for kind, routes in (("public", [_route(internet.id)]), ("private", [to_services, *to_internet]))
        }

    def subnet_id(self, role: str) -> str:
        """OCID of the subnet with this role."""
        return self.subnets[role].id

    def subnet_cidr(self, role: str) -> str:
        """CIDR range of the subnet with this role."""
        return str(self.subnets[role].tf_arguments["cidr_block"])


class ExistingNetwork(Component):
    """An existing VCN.

    Args:
        vcn_id: OCID of the VCN.
        subnet_ids: OCIDs of its regional subnets, by the roles of `Network.subnets`.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        vcn_id: str,
        subnet_ids: Mapping[str, str],
        **meta: Unpack[MetaArguments],
    ) -> None:
        if is_unknown(subnet_ids):
            raise ValueError(
                'the keys of subnet_ids must be known at synthesis: pass {"nodes": Fn.lookup(subnets, "nodes"), …}'
            )
        super().__init__(scope, id_, **meta)
        self.vcn = DataOciCoreVcn(self, "Resource", vcn_id=vcn_id)
        self.network_id = vcn_id
        self.cidr = self.vcn.cidr_block
        self.nat = True
        self.compartment_id = self.vcn.compartment_id
        self.subnet_ids = dict(subnet_ids)
        self.subnets = {
            role: DataOciCoreSubnet(self, role, subnet_id=subnet_id) for role, subnet_id in subnet_ids.items()
        }

    def subnet_id(self, role: str) -> str:
        """OCID of the subnet with this role."""
        return self.subnet_ids[role]

    def subnet_cidr(self, role: str) -> str:
        """CIDR range of the subnet with this role."""
        return self.subnets[role].cidr_block


type AnyNetwork = Network | ExistingNetwork


def find_services(scope: Construct) -> DataOciCoreServicesServicesOutputReference:
    """Look up the service gateway destination that covers all of Oracle's services in the region."""
    name = {"name": "name", "values": ["All .* Services In Oracle Services Network"], "regex": True}
    return DataOciCoreServices(scope, "services", filter=[name]).services.get(0)


def _route(gateway_id: str, destination: str = ANYWHERE, type_: str = "CIDR_BLOCK") -> dict[str, str]:
    return {"network_entity_id": gateway_id, "destination": destination, "destination_type": type_}


def _subnet_cidr(cidr: str, bits: int, position: int) -> str:
    if Token.is_unresolved(cidr):
        return Token.as_string(Fn.cidrsubnet(cidr, bits, position))
    return str(list(IPv4Network(cidr).subnets(bits))[position])


def dns_label(name: str) -> str:
    """Derive a DNS label for a VCN or subnet, which allows at most 15 letters and digits."""
    if contains_token(name):
        label = f'replace({to_expression(name)}, "-", "")'
        shortened = f'format("%.9s%.6s", {label}, sha256({to_expression(name)}))'
        return to_token(f"length({label}) <= 15 ? {label} : {shortened}")
    label = name.replace("-", "")
    return label if len(label) <= 15 else label[:9] + hashlib.sha256(name.encode()).hexdigest()[:6]  # noqa: PLR2004
