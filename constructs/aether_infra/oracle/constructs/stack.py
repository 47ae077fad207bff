"""The stack that `[cloud.oracle]` describes."""

from collections.abc import Mapping
from functools import partial
from typing import cast

from constructs import Construct

from aether_infra import oracle as constructs  # loads only the constructs that are used
from aether_infra.config.aether_config import AetherConfig
from aether_infra.oracle.bindings.provider import OciProvider
from aether_infra.oracle.config import OracleConfig
from aether_infra.oracle.constructs.protection import pin_attachment_type, pin_compartment
from aether_infra.oracle.constructs.tags import add_tags
from aether_infra.terraform.manager_construct import ManagerArguments
from aether_infra.terraform.pinning import pin_network
from aether_infra.terraform.stack import InfrastructureStack


class OracleStack(InfrastructureStack[OracleConfig]):
    """An Aether cluster on Oracle Cloud."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig) -> None:
        super().__init__(scope, id_, config, OracleConfig)
        section = self.section
        cloud = config.cloud
        name = self.cluster.name
        OciProvider(self, "oci", region=section.region)
        self.compartment = compartment = constructs.Compartment(
            self,
            "compartment",
            compartment_id=section.compartment_id,
            tenancy_id=section.tenancy_id,
            region=section.region,
            home_region=section.home_region,
        )
        self.logs = constructs.Logs(
            self, "logs", name=name, retention_days=cloud.log_retention_days, compartment=compartment
        )
        self.network = self._add_network()
        self.registry = constructs.Registry(
            self, "registry", name=section.ocir_repository, protect=cloud.protect, compartment=compartment
        )
        self.domain: constructs.Domain | None = None
        if self._domain_name:
            self.domain = constructs.Domain(
                self,
                "domain",
                name=self._domain_name,
                zone_id=section.dns_zone_id,
                protect=cloud.protect,
                compartment=compartment,
            )
        self.nodes = self._add_nodes()
        if self.protect:
            self._pin_settings()
        self._add_outputs(
            application_url=self.nodes.application_url,
            registry_url=self._created_registry_url,
            network_id=self.network.network_id,
        )
        add_tags(self, self.tags)

    def _pin_settings(self) -> None:
        section = self.section
        pin_network(self, section.tenancy_id, section.vcn_id, section.node_subnet_id, section.pod_subnet_id)
        pin_compartment(self, section.compartment_id, section.region)
        if section.in_kubernetes:
            pin_attachment_type(self.nodes, section.shape)

    @property
    def _created_registry_url(self) -> str:
        """`push-image.sh` targets the repository, and Terraform then only saves outputs that refer to it alone."""
        registry = self.registry
        return f"{registry.url.partition('/')[0]}/{registry.repository.namespace}/{registry.name}"

    def _describe_cloud(self) -> Mapping[str, object]:
        runtime = {
            **self.nodes.manager_settings,
            "compartment_id": self.section.compartment_id,
            "dns_zone_id": self.domain.zone_id if self.domain else None,
            "dns_name_servers": self.domain.name_servers if self.domain else None,
        }
        if isinstance(self.nodes, constructs.VmCluster) and self.nodes.management_url:
            runtime["management_url"] = self.nodes.management_url
        return runtime

    def _add_network(self) -> constructs.Network | constructs.ExistingNetwork:
        section = self.section
        if section.vcn_id:
            subnets = {
                "api": section.api_subnet_id,
                "load-balancer": section.load_balancer_subnet_id,
                "machines": section.node_subnet_id,
                "nodes": section.pod_subnet_id or section.node_subnet_id,
            }
            given = {name: subnet_id for name, subnet_id in subnets.items() if subnet_id}
            return constructs.ExistingNetwork(self, "network", vcn_id=section.vcn_id, subnet_ids=given)
        return constructs.Network(
            self,
            "network",
            name=self.cluster.name,
            cidr=section.vpc_cidr,
            kubernetes=section.in_kubernetes,
            public_api=section.endpoint_public,
            nat=section.nat != "none",
            flow_logs=self.logs if section.flow_logs else None,
            protect=self.protect,
            compartment=self.compartment,
        )

    def _add_nodes(self) -> constructs.OkeCluster | constructs.VmCluster:
        section = self.section
        add_cluster: partial[constructs.OkeCluster] | partial[constructs.VmCluster]
        if section.in_kubernetes:
            add_cluster = partial(
                constructs.OkeCluster,
                ssh_public_key=section.ssh_public_key,
                namespace=self.config.kubernetes.namespace,
                endpoint_public=section.endpoint_public,
                https=section.tls_secret is not None,
                plain_http=section.plain_http,
                kubernetes_version=section.kubernetes_version,
                authorized_cidrs=section.authorized_cidrs,
                service_cidr=section.service_cidr,
                readable_secret_ids=section.readable_secret_ids,
            )
        else:
            add_cluster = partial(
                constructs.VmCluster,
                ssh_public_key=section.ssh_public_key,
                secrets=section.secrets,
                data_volume_gib=section.data_volume_gib,
                certificate_id=section.certificate_id,
                idle_timeout_seconds=section.idle_timeout_seconds,
                **self._scaling_arguments(),
            )
        return add_cluster(
            self,
            "nodes",
            compartment=self.compartment,
            network=self.network,
            registry=self.registry,
            logs=self.logs,
            public=self.public,
            host_name=self.domain or self.config.cloud.domain,
            zones=section.availability_zones,
            image_id=section.image_id,
            management_cidrs=section.management_cidrs,
            shape=section.shape,
            ocpus=section.ocpus,
            memory_gib=section.memory_gib,
            spot=section.spot,
            kms_key_id=section.kms_key_id,
            **self._node_arguments(),
        )

    def _add_manager(self, shared: ManagerArguments) -> Mapping[str, object]:
        settings = self.config.cloud.manager
        manager = constructs.Manager(
            self,
            "manager",
            nodes=cast("constructs.VmCluster", self.nodes),
            api_keys=settings.api_keys,
            shape=settings.machine_type,
            dns_zone_id=self.domain.zone_id if self.domain else None,
            **shared,
        )
        return {"manager": manager.url}
