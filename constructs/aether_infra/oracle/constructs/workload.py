"""The nodes in the OKE cluster that `[cloud.oracle]` describes."""

from typing import Final, cast

from cdktf import Fn
from constructs import Construct

from aether_infra.config.aether_config import AetherConfig
from aether_infra.kubernetes.constructs.stack import WorkloadStack
from aether_infra.kubernetes.pools import NODE_POOL, POOL_LABEL, SPOT_POOL, on_pool
from aether_infra.oracle.config import OracleConfig, attachment_type
from aether_infra.oracle.constructs.load_balancer import BANDWIDTH_MBPS
from aether_infra.oracle.constructs.oke import OkeCluster
from aether_infra.oracle.constructs.stack import OracleStack
from aether_infra.terraform.addresses import Port

OCI: Final = "oci.oraclecloud.com"
BALANCER: Final = "service.beta.kubernetes.io/oci-load-balancer"
WITH_IDENTITY: Final = {"automount_service_account_token": True}
"""Pods authenticate to Oracle's services with their service account token."""
ON_PREEMPTIBLE: Final = {
    "key": "oci.oraclecloud.com/oke-is-preemptible",
    "operator": "Exists",
    "effect": "NoSchedule",
}
"""Toleration of the taint that OKE adds to preemptible VMs. Source:
https://docs.oracle.com/iaas/Content/ContEng/Tasks/contengusingpreemptiblecapacity.htm (as of 2026-12)."""


class OracleWorkload(WorkloadStack[OracleConfig]):
    """The stack `oracle-workload`."""

    def __init__(self, scope: Construct, id_: str, config: AetherConfig, infrastructure: OracleStack) -> None:
        super().__init__(scope, id_, config, OracleConfig)
        section = self.section
        nodes = cast("OkeCluster", infrastructure.nodes)
        self.nodes = nodes
        kubeconfig = Fn.yamldecode(nodes.kubeconfig.content)
        api = ["clusters", 0, "cluster"]
        self.add_provider(
            host=Fn.lookup_nested(kubeconfig, [*api, "server"]),
            ca_certificate=Fn.lookup_nested(kubeconfig, [*api, "certificate-authority-data"]),
            command=[
                *("oci", "ce", "cluster", "generate-token", "--region", section.region),
                *("--cluster-id", nodes.oke_cluster.id),
            ],
        )
        parameters = {"attachment-type": attachment_type(section.shape), "vpusPerGB": "10"}
        if section.kms_key_id:
            parameters["kms-key-id"] = section.kms_key_id
        worker_pod = on_pool(SPOT_POOL if SPOT_POOL in nodes.pools else NODE_POOL)
        if SPOT_POOL in nodes.pools:
            worker_pod["toleration"].append(ON_PREEMPTIBLE)
        self.workload = self.add_workload(
            image=nodes.image,
            pod=on_pool(NODE_POOL) | WITH_IDENTITY,
            worker_pod=worker_pod | WITH_IDENTITY,
            storage_class=self.add_storage_class("blockvolume.csi.oraclecloud.com", parameters),
        )
        if infrastructure.allowed_cidrs:
            self._expose("application")
        if section.management_cidrs:
            self._expose("management")
        self.add_manager(self.workload)

    def _expose(self, port: Port) -> None:
        """Add a load balancer. The infrastructure stack's security groups control access to it.

        Source: https://github.com/oracle/oci-cloud-controller-manager/blob/master/docs/load-balancer-annotations.md
        (as of 2026-11).
        """
        nodes = self.nodes
        health = self.cluster.health
        network = self.nodes.network
        assert nodes.load_balancer_group  # noqa: S101 - it exists if any port is exposed
        minimum, maximum = BANDWIDTH_MBPS
        pools = ",".join(pool for pool in (NODE_POOL, SPOT_POOL) if pool in nodes.pools)
        annotations = {
            f"{OCI}/load-balancer-type": "lb",
            f"{OCI}/node-label-selector": f"{POOL_LABEL} in ({pools})",
            f"{OCI}/oci-network-security-groups": nodes.load_balancer_group.id,
            f"{OCI}/security-rule-management-mode": "None",
            f"{BALANCER}-security-list-management-mode": "None",
            f"{BALANCER}-shape": "flexible",
            f"{BALANCER}-shape-flex-min": str(minimum),
            f"{BALANCER}-shape-flex-max": str(maximum),
            f"{BALANCER}-subnet1": network.subnet_id("load-balancer"),
            f"{BALANCER}-connection-idle-timeout": str(self.section.idle_timeout_seconds),
            f"{BALANCER}-health-check-interval": str(health.interval_seconds * 1000),
            f"{BALANCER}-health-check-retries": str(health.unhealthy_threshold),
            f"{BALANCER}-health-check-timeout": str(health.timeout_seconds * 1000),
        }
        if port not in nodes.addresses:
            annotations[f"{BALANCER}-internal"] = "true"
        service_port = None
        if self.section.tls_secret:
            service_port = 443 if port == "application" else self.cluster.ports.management
            annotations |= {
                f"{BALANCER}-ssl-ports": str(service_port),
                f"{BALANCER}-tls-secret": self.section.tls_secret,
            }
        self.workload.expose(
            port,
            [network.subnet_cidr("load-balancer")],  # load balancers hide the client's address
            annotations=annotations,
            service_port=service_port,
            load_balancer_ip=nodes.addresses.get(port),
            load_balancer_source_ranges=None,
        )
