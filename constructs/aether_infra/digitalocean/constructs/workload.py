"""The nodes in the DOKS cluster that `[cloud.digitalocean]` describes."""

from typing import Any, Final, cast

from constructs import Construct

from aether_infra.config.aether_config import AetherConfig
from aether_infra.digitalocean.config import DigitaloceanConfig
from aether_infra.digitalocean.constructs.doks import DoksCluster
from aether_infra.digitalocean.constructs.stack import DigitaloceanStack
from aether_infra.kubernetes.constructs.metrics_server import MetricsServer
from aether_infra.kubernetes.constructs.stack import WorkloadStack
from aether_infra.kubernetes.pools import NODE_POOL, SYSTEM_POOL, on_pool
from aether_infra.kubernetes.shared_names import NODE_PORTS

CLOSED_TO_INTERNET: Final = {"kubernetes.digitalocean.com/firewall-managed": "false"}
"""Keeps DOKS from opening a Service's node port to the internet. Source:
https://github.com/digitalocean/digitalocean-cloud-controller-manager#firewall-management (as of 2026-11)."""


class DigitaloceanWorkload(WorkloadStack[DigitaloceanConfig]):
    """The stack `digitalocean-workload`."""

    def __init__(
        self, scope: Construct, id_: str, config: AetherConfig, infrastructure: DigitaloceanStack
    ) -> None:
        super().__init__(scope, id_, config, DigitaloceanConfig)
        nodes = cast("DoksCluster", infrastructure.nodes)
        self.registry = infrastructure.registry
        doks = nodes.doks_cluster
        token = ["doctl", "kubernetes", "cluster", "kubeconfig", "exec-credential", "--version=v1beta1"]
        self.add_provider(
            host=doks.endpoint,
            ca_certificate=doks.kube_config.get(0).cluster_ca_certificate,
            command=[*token, doks.id],
        )
        self.workload = self.add_workload(
            image=nodes.image,
            pod=on_pool(NODE_POOL) | self._pull_secrets(nodes.image),
            storage_class=self.add_storage_class("dobs.csi.digitalocean.com", {}),
        )
        for port in nodes.access.load_balancers:
            self.workload.expose(
                port,
                [infrastructure.network.cidr],
                annotations=CLOSED_TO_INTERNET,
                type="NodePort",
                node_port=NODE_PORTS[port],
            )
        # DOKS does not include a metrics server.
        if self.section.metrics_server and self.cluster.has_workers and not self.managed:
            MetricsServer(self, "metrics-server", pod=on_pool(SYSTEM_POOL))
        self.add_manager(self.workload, pod=self._pull_secrets(config.cloud.manager.image or ""))

    def _pull_secrets(self, image: str) -> dict[str, Any]:
        """The pod arguments for pulling an image. DOKS copies the registry's secret into every namespace."""
        return {"image_pull_secrets": [{"name": self.registry.name}]} if self.registry.contains(image) else {}
