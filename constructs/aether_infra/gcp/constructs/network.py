"""New and existing VPC networks."""

import re
from collections.abc import Mapping
from typing import Unpack

from cdktf import Fn, Token
from cdktf_cdktf_provider_google.compute_network import ComputeNetwork
from cdktf_cdktf_provider_google.compute_router import ComputeRouter
from cdktf_cdktf_provider_google.compute_router_nat import ComputeRouterNat, ComputeRouterNatSubnetwork
from cdktf_cdktf_provider_google.compute_subnetwork import (
    ComputeSubnetwork,
    ComputeSubnetworkSecondaryIpRange,
)
from cdktf_cdktf_provider_google.data_google_compute_network import DataGoogleComputeNetwork
from cdktf_cdktf_provider_google.data_google_compute_subnetwork import DataGoogleComputeSubnetwork
from constructs import Construct

from aether_infra.config.keys import check_of
from aether_infra.gcp.config import DEFAULTS, GcpConfig
from aether_infra.terraform.argument_checks import check_argument, find_key_problems, reject
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.moves import original_node
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated


class Network(Component):
    """A new VPC network with one regional subnet.

    VMs have no public addresses. They reach Google's APIs directly and the internet through Cloud NAT. GKE clusters
    can share the secondary ranges (source: `UsableSubnetworkSecondaryRange.Status` in the GKE API, as of 2026-12).

    Args:
        name: prefix of the resource names. Default: the construct id.
        cidr: CIDR range of the subnet, for VMs and load balancers.
        pod_cidr: CIDR range of the pods, of which each GKE node uses a /24. None for a network without GKE.
        service_cidr: CIDR range of the Kubernetes Services. None for a network without GKE.
        nat: whether VMs can reach the internet.
        flow_logs: whether to log the subnet's traffic.
        protect: whether Terraform blocks deleting the network, the subnet, its ranges and Cloud NAT.

    Attributes:
        network_id: ID of the VPC network, as `projects/…/global/networks/…`.
        subnetwork_id: ID of the subnet, as `projects/…/regions/…/subnetworks/…`.
        project: the network's project.
        region: the subnet's region.
        pod_range: name of the subnet's secondary range for pods.
        service_range: name of the subnet's secondary range for Kubernetes Services.
        nat: the Cloud NAT gateway, if any. VMs that need the internet at boot must depend on it.

    Raises:
        ValueError: a CIDR range is invalid.
    """

    _FREE_SETTINGS = ("project",)  # Shared VPC

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str | None = None,
        cidr: str = DEFAULTS.vpc_cidr,
        pod_cidr: str | None = DEFAULTS.pod_cidr,
        service_cidr: str | None = DEFAULTS.service_cidr,
        nat: bool = True,
        flow_logs: bool = DEFAULTS.flow_logs,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        check_argument("cidr", cidr, check_of(GcpConfig, "vpc_cidr"))
        reject(find_key_problems(GcpConfig, pod_cidr=pod_cidr or None, service_cidr=service_cidr or None))
        super().__init__(scope, id_, **meta)
        name = name or original_node(self).id
        self.claim_name("network", name)
        self.cidr = cidr
        self._secondary_ranges = {"pod_cidr": pod_cidr, "service_cidr": service_cidr}
        network = ComputeNetwork(
            self, "Resource", name=name, auto_create_subnetworks=False, routing_mode="REGIONAL"
        )
        add_protection(network, protect=protect)
        self.network_id = network.id
        self.project = network.project
        self.pod_range = "pods" if pod_cidr else None
        self.service_range = "services" if service_cidr else None
        ranges = {"pods": pod_cidr, "services": service_cidr}
        subnetwork = self._add_subnetwork(name, ranges, flow_logs=flow_logs, protect=protect)
        self.subnetwork_id = subnetwork.id
        self.region = subnetwork.region
        self.nat = self._add_nat(name) if nat else None
        if self.nat:
            add_protection(self.nat, protect=protect)

    def _add_subnetwork(
        self, name: str, secondary_ranges: Mapping[str, str | None], *, flow_logs: bool, protect: bool
    ) -> ComputeSubnetwork:
        ranges = {range_: cidr for range_, cidr in secondary_ranges.items() if cidr}
        secondary = [
            ComputeSubnetworkSecondaryIpRange(range_name=range_, ip_cidr_range=cidr)
            for range_, cidr in ranges.items()
        ]
        log_config = {
            "aggregation_interval": "INTERVAL_10_MIN",
            "flow_sampling": 0.5,
            "metadata": "INCLUDE_ALL_METADATA",
        }
        subnetwork = ComputeSubnetwork(
            self,
            "subnetwork",
            name=f"{name}-nodes",
            network=self.network_id,
            ip_cidr_range=self.cidr,
            private_ip_google_access=True,
            secondary_ip_range=secondary or None,
            log_config=log_config if flow_logs else None,
        )
        # Google cannot change a secondary range while a GKE cluster uses it.
        known = [cidr for cidr in ranges.values() if not Token.is_unresolved(cidr)]
        add_protection(subnetwork, protect=protect, parts=known)
        return subnetwork

    def _add_nat(self, name: str) -> ComputeRouterNat:
        router = ComputeRouter(self, "router", name=f"{name}-router", network=self.network_id)
        return ComputeRouterNat(
            self,
            "nat",
            name=f"{name}-nat",
            router=router.name,
            nat_ip_allocate_option="AUTO_ONLY",
            source_subnetwork_ip_ranges_to_nat="LIST_OF_SUBNETWORKS",
            subnetwork=[
                ComputeRouterNatSubnetwork(name=self.subnetwork_id, source_ip_ranges_to_nat=["ALL_IP_RANGES"])
            ],
            # Dynamic allocation gives busy VMs more ports. It requires endpoint-independent mapping to be off.
            enable_dynamic_port_allocation=True,
            enable_endpoint_independent_mapping=False,
            log_config={"enable": True, "filter": "ERRORS_ONLY"},
        )


class ExistingNetwork(Component):
    """An existing VPC network, which can belong to another project (Shared VPC). It has the attributes of `Network`.

    The subnet needs Cloud NAT. Private Google Access is enough if the node image is in a Google registry.

    Args:
        network: name of the network, or `projects/…/global/networks/…`.
        subnetwork: name of a subnet in the provider's region, or `projects/…/regions/…/subnetworks/…`.
        pod_range: name of the subnet's secondary range for pods. Required for GKE.
        service_range: name of the subnet's secondary range for Kubernetes Services. Required for GKE.
    """

    _FREE_SETTINGS = ("project",)  # Shared VPC

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        network: str,
        subnetwork: str,
        pod_range: str | None = None,
        service_range: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        project, self._name = _split(network)
        self.network_id = DataGoogleComputeNetwork(self, "Resource", project=project, name=self._name).id
        subnet_project, name = _split(subnetwork)
        subnet = DataGoogleComputeSubnetwork(self, "subnetwork", project=subnet_project or project, name=name)
        self.subnetwork_id = subnet.id
        self.cidr = subnet.ip_cidr_range
        self.project = subnet.project
        self.region = subnet.region
        self.pod_range = pod_range
        self.service_range = service_range
        self.nat = None


type AnyNetwork = Network | ExistingNetwork


def _split(path: str) -> tuple[str | None, str]:
    """Split the path of a network or subnet into project and name. For a bare name, the project is None."""
    if Token.is_unresolved(path):  # it may also be a URL, such as a `self_link`
        in_project = Fn.regex("projects/([^/]+)/", path)
        project = Fn.conditional(Fn.can(in_project), Fn.element(in_project, 0), Token.null_value())
        return Token.as_string(project), Token.as_string(Fn.element(Fn.reverse(Fn.split("/", path)), 0))
    match = re.fullmatch(r"projects/([^/]+)/.+/([^/]+)", path)
    return (match[1], match[2]) if match else (None, path)
