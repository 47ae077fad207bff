"""The stack that `[cloud.digitalocean]` describes."""

from collections.abc import Mapping
from functools import partial
from typing import cast

from cdktf import TerraformDataSource
from cdktf_cdktf_provider_digitalocean.provider import DigitaloceanProvider
from constructs import Construct

from aether_infra import digitalocean as constructs  # loads only the constructs that are used
from aether_infra.cluster.networks import covers_internet
from aether_infra.config.aether_config import AetherConfig
from aether_infra.digitalocean.config import MANAGER_SIZE, DigitaloceanConfig
from aether_infra.digitalocean.constructs.project import add_to_project
from aether_infra.digitalocean.constructs.tags import add_tags
from aether_infra.terraform.manager_construct import ManagerArguments
from aether_infra.terraform.pinning import pin_account
from aether_infra.terraform.stack import InfrastructureStack


class DigitaloceanStack(InfrastructureStack[DigitaloceanConfig]):
    """An Aether cluster on DigitalOcean."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig) -> None:
        super().__init__(scope, id_, config, DigitaloceanConfig)
        section = self.section
        DigitaloceanProvider(self, "digitalocean")
        self.network = self._add_network()
        self.registry = constructs.Registry(
            self,
            "registry",
            name=section.registry_name,
            repository=f"{self.cluster.name}-node",
            create=section.create_registry,
            tier=section.registry_tier,
            region=section.region,
            protect=self.protect,
        )
        name = self._domain_name
        self.domain = constructs.Domain(self, "domain", name=name, zone=section.dns_zone) if name else None
        self.nodes = self._add_nodes()
        if section.alert_emails:
            self._add_alerts()
        self._add_outputs(
            application_url=self.nodes.application_url,
            registry_url=self._created_registry_url,
            network_id=self.network.network_id,
        )
        add_tags(self, self.tags)
        add_to_project(self, section.project_id, name=self.cluster.name)
        self._pin_team()

    def _pin_team(self) -> None:
        """Only a project names its team. The constructs do not read one, because their token may lack that scope."""
        default = TerraformDataSource(self, "default-project", terraform_resource_type="digitalocean_project")
        pin_account(self, "DigitalOcean team", default.get_string_attribute("owner_uuid"))

    @property
    def _created_registry_url(self) -> str:
        """`push-image.sh` targets the registry, and Terraform then only saves outputs that refer to it."""
        host, name, repository = self.registry.url.split("/")
        created = self.registry.registry
        return f"{host}/{created.name if created else name}/{repository}"

    def _describe_cloud(self) -> Mapping[str, object]:
        return {**self.nodes.manager_settings, "dns_zone": self.domain.zone if self.domain else None}

    def _add_manager(self, shared: ManagerArguments) -> Mapping[str, object]:
        nodes = cast("constructs.VmCluster", self.nodes)
        size = self.config.cloud.manager.machine_type
        manager = constructs.Manager(
            self, "manager", nodes=nodes, droplet_size=size or MANAGER_SIZE, **shared
        )
        return {"manager": manager.url}

    def _add_network(self) -> constructs.Network | constructs.ExistingNetwork:
        section = self.section
        if section.vpc_id:
            return constructs.ExistingNetwork(self, "network", vpc_id=section.vpc_id, region=section.region)
        return constructs.Network(
            self,
            "network",
            name=self.cluster.name,
            region=section.region,
            cidr=section.vpc_cidr,
            protect=self.protect,
        )

    def _add_nodes(self) -> constructs.DoksCluster | constructs.VmCluster:
        section = self.section
        add_cluster: partial[constructs.DoksCluster] | partial[constructs.VmCluster]
        if section.in_kubernetes:
            add_cluster = partial(
                constructs.DoksCluster,
                system_nodes=section.system_nodes,
                system_droplet_size=section.system_droplet_size,
                pod_cidr=section.pod_cidr,
                service_cidr=section.service_cidr,
                authorized_cidrs=section.authorized_cidrs,
                kubernetes_version=section.kubernetes_version,
                high_availability=section.high_availability,
                auto_upgrade=section.auto_upgrade,
                maintenance=section.maintenance,
            )
        else:
            add_cluster = partial(
                constructs.VmCluster,
                ssh_key_ids=section.ssh_key_ids,
                droplet_image=section.droplet_image,
                data_volume_gib=section.data_volume_gib,
                registry_credential_days=section.registry_credential_days,
                managed=self.managed,
                **self._scaling_arguments(),
            )
        return add_cluster(
            self,
            "nodes",
            network=self.network,
            registry=self.registry,
            host_name=self.domain or self.config.cloud.domain,
            load_balancer_nodes=section.load_balancer_nodes,
            management_cidrs=section.management_cidrs,
            droplet_size=section.droplet_size,
            certificate_name=section.certificate_name,
            idle_timeout_seconds=section.idle_timeout_seconds,
            **self._node_arguments(),
        )

    def _add_alerts(self) -> None:
        url = self.nodes.application_url
        # Uptime checks come from the internet, and a certificate is not valid for an IP address.
        is_reachable = covers_internet(self.allowed_cidrs) and (
            self.config.cloud.domain or url.startswith("http:")
        )
        constructs.Alerts(
            self,
            "alerts",
            name=self.cluster.name,
            emails=self.section.alert_emails,
            access=self.nodes.access,
            droplet_tag=self.nodes.tag if isinstance(self.nodes, constructs.VmCluster) else None,
            url=url if is_reachable else None,
        )
