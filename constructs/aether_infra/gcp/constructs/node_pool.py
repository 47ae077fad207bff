"""The node pools of a GKE cluster."""

from collections.abc import Sequence
from typing import Any, Final

from cdktf import ITerraformDependable, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_google.container_cluster import ContainerCluster
from cdktf_cdktf_provider_google.container_node_pool import (
    ContainerNodePool,
    ContainerNodePoolNodeConfigTaint,
)
from constructs import Construct

from aether_infra.gcp.constructs.identity import CLOUD_PLATFORM
from aether_infra.gcp.machine_types import disk_type, is_arm, supports_shielded_vm
from aether_infra.kubernetes.constructs.managed import PoolSpec
from aether_infra.kubernetes.pools import POOL_LABEL
from aether_infra.terraform.protection import add_protection

DISK_GIB: Final = 50
"""Size of the disk for images, logs and ephemeral data."""


def base_node_config(machine_type: str, service_account: str, kms_key: str | None) -> dict[str, Any]:
    """Return the `node_config` arguments that organization policies and quotas apply to."""
    shield = {"enable_secure_boot": True, "enable_integrity_monitoring": True}
    return {
        "machine_type": machine_type,
        "disk_type": disk_type(machine_type),
        "disk_size_gb": DISK_GIB,
        "service_account": service_account,
        "oauth_scopes": [CLOUD_PLATFORM],
        "boot_disk_kms_key": kms_key,
        "shielded_instance_config": shield if supports_shielded_vm(machine_type) else None,
        "workload_metadata_config": {"mode": "GKE_METADATA"},
    }


class NodePool(Construct):
    """A node pool that GKE autoscales, and upgrades one VM at a time.

    Changing the service account or the KMS key replaces the pool, ignoring disruption budgets. `protect` blocks that,
    except for the spot pool.
    """

    def __init__(
        self,
        scope: Construct,
        spec: PoolSpec,
        *,
        gke_cluster: ContainerCluster,
        zones: Sequence[str] | None,
        service_account: str,
        machine_type: str,
        kms_key: str | None,
        protect: bool,
        dependencies: Sequence[ITerraformDependable],
    ) -> None:
        super().__init__(scope, spec.name)
        spot = spec.is_spot
        zones = list(zones or ())[: None if spec.has_core_nodes else spec.max_size]
        self.node_pool = ContainerNodePool(
            self,
            "Resource",
            cluster=gke_cluster.id,
            name_prefix=f"{spec.name}-",
            node_locations=zones or None,
            initial_node_count=spec.min_size // len(zones or "abc"),  # per zone; three by default
            autoscaling={
                "total_min_node_count": spec.min_size,
                "total_max_node_count": spec.max_size,
                "location_policy": "ANY" if spot else "BALANCED",
            },
            management={"auto_repair": True, "auto_upgrade": True},
            upgrade_settings={"strategy": "SURGE", "max_surge": 1, "max_unavailable": 0},
            network_config={"enable_private_nodes": True},
            node_config=base_node_config(machine_type, service_account, kms_key) | _pool_node_config(spec),
            # GKE replaces one VM at a time, and waits up to an hour for the disruption budget of each.
            timeouts={"create": "1h", "update": f"{spec.max_size + 1}h", "delete": f"{spec.max_size + 1}h"},
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True,
                # GKE owns the size and the version.
                ignore_changes=["initial_node_count", "node_count", "version"],
            ),
            depends_on=list(dependencies),
        )
        parts = _find_core_requirements(zones, machine_type) if spec.has_core_nodes else []
        add_protection(self.node_pool, protect=protect and not spot, parts=parts)


def _pool_node_config(spec: PoolSpec) -> dict[str, Any]:
    taint = ContainerNodePoolNodeConfigTaint(key=POOL_LABEL, value=spec.name, effect="NO_SCHEDULE")
    return {
        "image_type": "COS_CONTAINERD",
        "spot": spec.is_spot or None,
        "metadata": {"disable-legacy-endpoints": "true"},
        "kubelet_config": {
            # The provider defaults this to false, which makes the kubelet ignore CPU limits.
            "cpu_cfs_quota": True,
            "insecure_kubelet_readonly_port_enabled": "FALSE",
        },
        "labels": spec.labels,
        "taint": [taint] if spec.is_spot else None,
        "resource_labels": spec.labels,
    }


def _find_core_requirements(zones: Sequence[str], machine_type: str) -> list[str]:
    """A core node needs a VM in its disk's zone that supports the disk type and has the same CPU architecture."""
    needed = [*zones, disk_type(machine_type), "arm64" if is_arm(machine_type) else "x86_64"]
    return [each for each in needed if not Token.is_unresolved(each)]
