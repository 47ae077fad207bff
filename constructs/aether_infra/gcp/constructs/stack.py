"""The stack that `[cloud.gcp]` describes."""

from collections.abc import Mapping
from functools import partial
from typing import Final, cast

from cdktf_cdktf_provider_google.provider import GoogleProvider
from constructs import Construct

from aether_infra import gcp as constructs  # loads only the constructs that are used
from aether_infra.config.aether_config import AetherConfig
from aether_infra.gcp.config import WITHOUT_E2, GcpConfig, default_machine_type
from aether_infra.gcp.constructs.apis import enable_apis
from aether_infra.gcp.constructs.protection import pin_network_name, pin_service_account
from aether_infra.terraform.manager_construct import ManagerArguments
from aether_infra.terraform.stack import InfrastructureStack

DEFAULT_RETENTION_DAYS: Final = 30
"""The retention of a project's default log bucket."""


class GcpStack(InfrastructureStack[GcpConfig]):
    """An Aether cluster on Google Cloud."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig) -> None:
        super().__init__(scope, id_, config, GcpConfig)
        gcp = self.section
        cloud = config.cloud
        provider = GoogleProvider(self, "google", project=gcp.project, region=gcp.region)
        provider.add_override("default_labels", self.tags)  # cdktf's argument replaces hyphens by underscores
        self.network = self._add_network()
        self.kms_key = self._allow_kms_key(gcp.kms_key) if gcp.kms_key else None
        self.registry = constructs.Registry(
            self, "registry", name=gcp.artifact_repository, kms_key=self.kms_key, protect=cloud.protect
        )
        name = self._domain_name
        self.domain = (
            constructs.Domain(self, "domain", name=name, zone=gcp.dns_zone, protect=self.protect)
            if name
            else None
        )
        self.load_balancer = self._add_load_balancer() if self.allowed_cidrs else None
        self.nodes = self._add_nodes()
        if cloud.log_retention_days != DEFAULT_RETENTION_DAYS:
            constructs.Logs(
                self,
                "logs",
                name=f"{self.cluster.name}-logs",
                project=gcp.project,
                location=gcp.region,
                filter_=self.nodes.log_filter,
                retention_days=cloud.log_retention_days,
                # The provider would adopt the bucket of another cluster with this name. Creating these fails first.
                depends_on=[self.registry.repository, *self.nodes.access.rules],
            )
        if self.protect and gcp.on_vms:
            if gcp.network:
                pin_network_name(self, gcp.network)
            pin_service_account(self, gcp.service_account)
        self._add_outputs(
            application_url=self.nodes.application_url,
            registry_url=self.registry.url,
            network_id=self.network.network_id,
        )
        enable_apis(self)

    def _describe_cloud(self) -> Mapping[str, object]:
        zone = self.domain.zone.name if self.domain else None
        return {"project": self.section.project, "dns_zone": zone, **self.nodes.manager_settings}

    def _add_manager(self, shared: ManagerArguments) -> Mapping[str, object]:
        gcp = self.section
        settings = self.config.cloud.manager
        machine_type = settings.machine_type
        if gcp.region in WITHOUT_E2 and gcp.architecture != "arm64":
            machine_type = machine_type or default_machine_type(gcp.region, "e2-small")
        nodes = cast("constructs.VmCluster", self.nodes)
        manager = constructs.Manager(
            self, "manager", nodes=nodes, api_keys=settings.api_keys, machine_type=machine_type, **shared
        )
        return {"manager": manager.url}

    def _add_network(self) -> constructs.Network | constructs.ExistingNetwork:
        gcp = self.section
        gke = self.section.compute == "gke"
        if gcp.network and gcp.subnetwork:
            return constructs.ExistingNetwork(
                self,
                "network",
                network=gcp.network,
                subnetwork=gcp.subnetwork,
                pod_range=gcp.pod_range,
                service_range=gcp.service_range,
            )
        return constructs.Network(
            self,
            "network",
            name=self.cluster.name,
            cidr=gcp.vpc_cidr,
            pod_cidr=gcp.pod_cidr if gke else None,
            service_cidr=gcp.service_cidr if gke else None,
            nat=gcp.nat != "none",
            flow_logs=gcp.flow_logs,
            protect=self.protect,
        )

    def _allow_kms_key(self, kms_key: str) -> str:
        gcp = self.section
        nat = self.network.nat
        apis = ["artifactregistry", "compute"]
        if gcp.compute == "gke":
            apis.append("container")
        access = constructs.KmsKeyAccess(
            self, "kms", project=gcp.project, kms_key=kms_key, apis=apis, dependencies=[nat] if nat else []
        )
        return access.kms_key

    def _add_load_balancer(self) -> constructs.LoadBalancer | constructs.PassthroughLoadBalancer:
        gcp = self.section
        name = self.cluster.name
        host_name = self.domain or self.config.cloud.domain
        if gcp.has_internal_load_balancer:
            port = 80 if gcp.compute == "gke" else self.cluster.ports.application
            return constructs.PassthroughLoadBalancer(
                self,
                "load-balancer",
                name=name,
                network=self.network,
                port=port,
                host_name=host_name,
                protect=self.protect,
            )
        load_balancer = constructs.LoadBalancer(
            self,
            "load-balancer",
            name=name,
            allowed_cidrs=self.allowed_cidrs,
            host_name=host_name,
            certificate=gcp.certificate,
            idle_timeout_seconds=gcp.idle_timeout_seconds,
            protect=self.protect,
        )
        if gcp.in_kubernetes:
            load_balancer._retain_security_policy()  # noqa: SLF001
        return load_balancer

    def _add_nodes(self) -> constructs.GkeCluster | constructs.VmCluster:
        gcp = self.section
        add_cluster: partial[constructs.GkeCluster] | partial[constructs.VmCluster]
        if gcp.in_kubernetes:
            keys = self.config.cloud.manager.api_keys
            add_cluster = partial(
                constructs.GkeCluster,
                secrets={**gcp.secrets, "manager-keys": keys} if self.managed and keys else gcp.secrets,
                namespace=self.config.kubernetes.namespace,
                system_nodes=gcp.system_nodes,
                master_cidr=gcp.master_cidr,
                system_machine_type=gcp.system_machine_type,
                kubernetes_version=gcp.kubernetes_version,
                release_channel=gcp.release_channel,
                maintenance=gcp.maintenance,
                authorized_cidrs=gcp.authorized_cidrs,
            )
        else:
            add_cluster = partial(
                constructs.VmCluster,
                vm_image=gcp.vm_image,
                secrets=gcp.secrets,
                management_cidrs=gcp.management_cidrs,
                data_volume_gib=gcp.data_volume_gib,
                managed=self.managed,
                **self._scaling_arguments(),
            )
        return add_cluster(
            self,
            "nodes",
            network=self.network,
            registry=self.registry,
            load_balancer=self.load_balancer,
            kms_key=self.kms_key,
            zones=gcp.zones,
            machine_type=gcp.machine_type,
            spot=gcp.spot,
            service_account=gcp.service_account,
            **self._node_arguments(),
        )
