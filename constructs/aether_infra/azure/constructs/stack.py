"""The stack that `[cloud.azure]` describes."""

from collections.abc import Mapping
from functools import partial
from typing import cast

from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup
from constructs import Construct

from aether_infra import azure as constructs  # loads only the constructs that are used
from aether_infra.azure.config import AzureConfig
from aether_infra.azure.constructs.protection import pin_disk_type
from aether_infra.azure.constructs.provider import add_provider
from aether_infra.azure.constructs.tags import add_tags
from aether_infra.config.aether_config import AetherConfig
from aether_infra.terraform.addresses import find_internal_port
from aether_infra.terraform.manager_construct import ManagerArguments
from aether_infra.terraform.pinning import pin_network
from aether_infra.terraform.stack import InfrastructureStack


class AzureStack(InfrastructureStack[AzureConfig]):
    """An Aether cluster on Azure."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig) -> None:
        super().__init__(scope, id_, config, AzureConfig)
        azure = self.section
        cloud = config.cloud
        name = self.cluster.name
        zonal = bool(self.section.zones)
        self._provider_for = partial(add_provider, self, azure.subscription_id, protect=cloud.protect)
        self._provider_for()
        self.resource_group = group = ResourceGroup(
            self, "resource-group", name=azure.resource_group, location=azure.location
        )
        self.network: constructs.Network | constructs.ExistingNetwork = (
            constructs.ExistingNetwork(self, "network", subnet_id=azure.subnet_id, zonal=zonal)
            if azure.subnet_id
            else constructs.Network(
                self,
                "network",
                resource_group=group,
                name=name,
                cidr=azure.vpc_cidr,
                zonal=zonal,
                protect=cloud.protect,
            )
        )
        self.registry = constructs.Registry(
            self,
            "registry",
            resource_group=group,
            repository=f"{name}-node",
            name=azure.acr_name,
            tier=azure.acr_sku,
            protect=cloud.protect,
        )
        workspace_id = azure.log_analytics_workspace_id
        self.logs = constructs.Logs(
            self,
            "logs",
            resource_group=group,
            name=name,
            source="containers" if azure.compute == "aks" else "machines",
            retention_days=cloud.log_retention_days,
            workspace_id=workspace_id,
            provider=self._provider_for(resource_id=workspace_id, alias="logs"),
            protect=cloud.protect,
        )
        self.domain: constructs.Domain | None = None
        self.address: constructs.Address | None = None
        self.internal_address: constructs.Address | None = None
        if self.allowed_cidrs or azure.management_cidrs:
            self._add_addresses()
        self.nodes = self._add_nodes()
        if self.protect:
            self._pin_settings()
        self._add_outputs(
            application_url=self.nodes.application_url,
            registry_url=self.registry.url,
            network_id=self.network.network_id,
        )
        add_tags(self, self.tags)

    def _pin_settings(self) -> None:
        pin_network(self, self.section.subnet_id)
        if self.section.in_kubernetes and not self.config.kubernetes.storage_class:
            pin_disk_type(self.nodes, self.section.vm_size)  # of the workload's volumes

    def _describe_cloud(self) -> Mapping[str, object]:
        runtime = {
            **self.nodes.manager_settings,
            "subscription_id": self.section.subscription_id,
            "resource_group": self.resource_group.name,
        }
        if self.nodes.management_url:
            runtime["management_url"] = self.nodes.management_url
        if self.domain:
            runtime |= {"dns_zone_id": self.domain.zone_id, "dns_name_servers": self.domain.name_servers}
        return runtime

    def _add_addresses(self) -> None:
        azure = self.section
        cloud = self.config.cloud
        group = self.resource_group
        if self._domain_name:
            self.domain = constructs.Domain(
                self,
                "domain",
                resource_group=group,
                name=self._domain_name,
                zone_id=azure.dns_zone_id,
                provider=self._provider_for(resource_id=azure.dns_zone_id, alias="dns"),
                protect=cloud.protect,
            )
        internal = find_internal_port(
            {"application": self.allowed_cidrs, "management": azure.management_cidrs}
        )
        host_name = self.domain or cloud.domain
        add_address = partial(
            constructs.Address,
            self,
            name=self.cluster.name,
            resource_group=group,
            network=self.network,
            private_ip=azure.load_balancer_ip,
            protect=cloud.protect,
        )
        self.address = add_address(
            "address", public=self.public, host_name=None if internal == "application" else host_name
        )
        if internal:
            self.internal_address = add_address(
                "internal-address", host_name=host_name if internal == "application" else None
            )

    def _add_nodes(self) -> constructs.AksCluster | constructs.VmCluster:
        azure = self.section
        add_cluster: partial[constructs.AksCluster] | partial[constructs.VmCluster]
        if azure.in_kubernetes:
            add_cluster = partial(
                constructs.AksCluster,
                secrets=azure.pod_secrets,
                namespace=self.config.kubernetes.namespace,
                system_vm_size=azure.system_vm_size if azure.has_key("system_vm_size") else None,
                system_nodes=azure.system_nodes,
                sku_tier=azure.sku_tier,
                kubernetes_version=azure.kubernetes_version,
                pod_cidr=azure.pod_cidr,
                service_cidr=azure.service_cidr,
                outbound_type=azure.outbound_type,
                upgrade_channel=azure.upgrade_channel,
                node_os_upgrade_channel=azure.node_os_upgrade_channel,
                maintenance=azure.maintenance,
                authorized_cidrs=azure.authorized_cidrs,
                admin_group_ids=azure.admin_group_ids,
            )
        else:
            add_cluster = partial(
                constructs.VmCluster,
                vm_image=azure.vm_image,
                admin_ssh_public_key=azure.admin_ssh_public_key,
                secrets=azure.secrets,
                data_volume_gib=azure.data_volume_gib,
                admin_username=azure.admin_username,
                secure_boot=azure.secure_boot,
                idle_timeout_seconds=azure.idle_timeout_seconds,
                managed=self.managed,
                **self._scaling_arguments(),
            )
        return add_cluster(
            self,
            "nodes",
            resource_group=self.resource_group,
            network=self.network,
            registry=self.registry,
            logs=self.logs,
            address=self.address,
            internal_address=self.internal_address,
            # Without an explicit size, an existing cluster keeps its current one.
            vm_size=azure.vm_size if azure.has_key("vm_size") else None,
            management_cidrs=azure.management_cidrs,
            zones=azure.zones,
            spot=azure.spot,
            host_encryption=azure.host_encryption,
            disk_encryption_set_id=azure.disk_encryption_set_id,
            **self._node_arguments(),
        )

    def _add_manager(self, shared: ManagerArguments) -> Mapping[str, object]:
        settings = self.config.cloud.manager
        domain = self.domain
        manager = constructs.Manager(
            self,
            "manager",
            nodes=cast("constructs.VmCluster", self.nodes),
            api_keys=settings.api_keys,
            vm_size=settings.machine_type,
            # The owner of a zone in another subscription decides who can change it.
            dns_zone_id=domain.zone_id if domain and not domain.provider else None,
            **shared,
        )
        return {"manager": manager.url}
