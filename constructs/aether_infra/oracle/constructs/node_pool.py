"""The node pools of an OKE cluster."""

import base64
from collections.abc import Sequence
from typing import Any, Final

from cdktf import ITerraformDependable, TerraformResourceLifecycle, Token
from constructs import Construct

from aether_infra.cluster.names import resource_name
from aether_infra.kubernetes.constructs.managed import PoolSpec
from aether_infra.kubernetes.pools import POOL_LABEL
from aether_infra.oracle.bindings.containerengine_cluster import ContainerengineCluster
from aether_infra.oracle.bindings.containerengine_node_pool import ContainerengineNodePool
from aether_infra.oracle.bindings.data_oci_containerengine_node_pool_option import (
    DataOciContainerengineNodePoolOption,
)
from aether_infra.oracle.config import is_arm
from aether_infra.oracle.constructs.instance import encrypts_in_transit, read_scripts, shape_config
from aether_infra.oracle.constructs.network import AnyNetwork
from aether_infra.oracle.constructs.security_group import SecurityGroup
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.protection import add_protection

PODS_PER_NODE: Final = 31
"""The number of pod addresses on one secondary VNIC, which every shape supports. Source:
https://docs.oracle.com/en-us/iaas/Content/ContEng/Concepts/contengpodnetworking_topic-OCI_CNI_plugin.htm
(as of 2026-11)."""


class NodePool(Construct):
    """A node pool without public addresses, in all given availability domains.

    A change of shape, image or version replaces the VMs one at a time, starting a new VM before draining an old
    one. Source: https://docs.oracle.com/en-us/iaas/Content/ContEng/Tasks/contengupgradingimageworkernode.htm (as of
    2026-11).

    Args:
        autoscaled: whether the cluster autoscaler owns the size. The pool starts at its minimum size.
        image_id: machine image; default: the newest Oracle Linux when the pool gets its Kubernetes version.
        image_repositories: repositories in Oracle Cloud's registry that the VMs pull from.
        protect: whether Terraform blocks deleting the pool, unless it is preemptible. It also keeps a VM whose pods
            cannot be evicted within 30 minutes.
        dependencies: resources that must exist before the VMs start.
    """

    def __init__(
        self,
        scope: Construct,
        spec: PoolSpec,
        *,
        oke_cluster: ContainerengineCluster,
        network: AnyNetwork,
        machine_group: SecurityGroup,
        pod_group: SecurityGroup,
        availability_domains: Sequence[str],
        autoscaled: bool = False,
        shape: str,
        ocpus: int,
        memory_gib: int,
        image_id: str | None = None,
        image_repositories: Sequence[str],
        kms_key_id: str | None,
        ssh_public_key: str | None,
        protect: bool,
        dependencies: Sequence[ITerraformDependable],
    ) -> None:
        super().__init__(scope, spec.name)
        preemptible = spec.is_spot
        placement: dict[str, Any] = {"subnet_id": network.subnet_id("machines")}
        if preemptible:
            action = {"type": "TERMINATE", "is_preserve_boot_volume": False}
            placement["preemptible_node_config"] = {"preemption_action": action}
        self.pool = ContainerengineNodePool(
            self,
            "Resource",
            compartment_id=oke_cluster.compartment_id,
            cluster_id=oke_cluster.id,
            name=resource_name(spec.cluster_name, spec.name, limit=32),
            kubernetes_version=oke_cluster.kubernetes_version,
            node_shape=shape,
            node_shape_config=shape_config(shape, ocpus, memory_gib),
            node_source_details={
                "source_type": "IMAGE",
                "image_id": image_id or self._pin_image(oke_cluster, arm=is_arm(shape)),
            },
            node_config_details={
                "size": spec.min_size,
                "nsg_ids": [machine_group.id],
                "kms_key_id": kms_key_id,
                "is_pv_encryption_in_transit_enabled": encrypts_in_transit(shape),
                "node_pool_pod_network_option_details": {
                    "cni_type": "OCI_VCN_IP_NATIVE",
                    "max_pods_per_node": PODS_PER_NODE,
                    "pod_subnet_ids": [network.subnet_id("nodes")],
                    "pod_nsg_ids": [pod_group.id],
                },
                "placement_configs": [
                    {"availability_domain": domain, **placement} for domain in availability_domains
                ],
            },
            node_metadata=_metadata(spec, image_repositories),
            initial_node_labels=[{"key": POOL_LABEL, "value": spec.name}],
            node_pool_cycling_details={
                "is_node_cycling_enabled": True,
                "maximum_surge": "1",
                "maximum_unavailable": "0",
            },
            node_eviction_node_pool_settings={
                "eviction_grace_duration": "PT30M",
                "is_force_action_after_grace_duration": False,
                "is_force_delete_after_grace_duration": not protect,
            },
            ssh_public_key=ssh_public_key,
            # Each node can take half an hour to drain, and the provider's default is 50 minutes for all of them.
            timeouts={"update": "24h", "delete": "24h"},
            lifecycle=TerraformResourceLifecycle(ignore_changes=["node_config_details[0].size"])
            if autoscaled
            else None,
            depends_on=list(dependencies),
        )
        # A core node runs only in the availability domain of its volume.
        zones = [f"zone-{number + 1}" for number in range(len(availability_domains)) if spec.has_core_nodes]
        add_protection(self.pool, protect=protect and not preemptible, parts=zones)

    def _pin_image(self, oke_cluster: ContainerengineCluster, *, arm: bool) -> str:
        """Pin the newest image for the cluster's Kubernetes version, because changing it replaces every VM.

        If Oracle has withdrawn the images of that version, use a platform image, which works with any version.
        Images have names such as `Oracle-Linux-8.10-aarch64-2025.09.16-0-OKE-1.34.1-1330`. Sources:
        https://docs.oracle.com/en-us/iaas/images/oke-worker-node-oracle-linux-8x/ and
        https://github.com/oracle-terraform-modules/terraform-oci-oke/blob/main/data-images.tf (as of 2026-11).
        """
        options = DataOciContainerengineNodePoolOption(
            self, "images", node_pool_option_id="all", compartment_id=oke_cluster.compartment_id
        )
        architecture = "aarch64-" if arm else ""
        name = f"^Oracle-Linux-([0-9]+)[.][0-9]+-{architecture}([0-9]{{4}}[.][0-9]{{2}}[.][0-9]{{2}}-[0-9]+)"
        cluster = f"{oke_cluster.terraform_resource_type}.{oke_cluster.friendly_unique_id}"
        sources = f"data.{options.terraform_resource_type}.{options.friendly_unique_id}.sources"
        part = f'format("-OKE-%s-", trimprefix({cluster}.kubernetes_version, "v"))'
        for_version = f"[for each in {sources} : each if strcontains(each.source_name, {part})]"
        candidates = [
            _newest(items, pattern, "item.image_id", "item.source_name")
            for items, pattern in ((for_version, name), (sources, f"{name}$"))
        ]
        pinned = DataResource(
            self,
            "image",
            input={"id": f"${{try({', '.join(candidates)})}}"},
            triggers_replace={"version": oke_cluster.kubernetes_version, "arm": arm},
            lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]),
        )
        return Token.as_string(pinned.interpolation_for_attribute("output.id"))


def _metadata(spec: PoolSpec, image_repositories: Sequence[str]) -> dict[str, str]:
    script = "#!/bin/bash\n" + read_scripts("install-cli.sh", "start-oke-machine.sh")
    metadata = {
        "areLegacyImdsEndpointsDisabled": "true",
        "user_data": base64.b64encode(script.encode()).decode(),
        "aether-image-repositories": " ".join(image_repositories),
    }
    if spec.is_spot:
        # The autoscaler reads the taint from here when it scales the pool up from zero.
        metadata["kubelet-extra-args"] = f"--register-with-taints={POOL_LABEL}={spec.name}:NoSchedule"
    return metadata


def newest(versions: str, pattern: str) -> str:
    """Select the highest version in a Terraform list. The groups of `pattern` are compared: a number and a string."""
    return Token.as_string(f"${{{_newest(versions, pattern, 'item', 'item')}}}")


def _newest(items: str, pattern: str, value: str, text: str) -> str:
    """An expression for the `value` of the `item` whose `text` has the highest version."""
    version = f'regex("{pattern}", {text})'
    row = f'format("%04d|%04s|%s", {version}[0], {version}[1], {value})'
    rows = f"[for item in {items} : {row} if can({version})]"
    return f'split("|", reverse(sort({rows}))[0])[2]'
