"""Infers the roles of resources in stacks of versions 0.1.0 to 0.6.0, which recorded none.

Later versions record them with `assign_role` in `terraform/roles.py`.
"""

import re
from collections.abc import Collection
from typing import Final

from aether_infra.cluster.markers import MANAGEMENT, MANAGER

# These patterns match the addresses that those versions created, and never change.
_HASH: Final = "_[0-9A-F]{8}"
_UNRECORDED_NODE: Final = re.compile(r"\w+\.[\w-]+_(node-\d+)[_-]")
_UNRECORDED_MANAGER: Final = re.compile(
    rf"""(aws_ecs_cluster\.manager_ecs-cluster | aws_ecs_service\.manager | kubernetes_service_v1\.manager_service
    | (aws_efs_\w+|google_compute_disk|kubernetes_persistent_volume_claim_v1)\.manager_journal(_mount-target-\w+)?
    | (azurerm_managed_disk|digitalocean_volume|oci_core_volume)\.manager(_machine)?_data
    | \w+_rule\.manager(_journal)?_security-group_[\w-]+ | google_compute_firewall\.manager_[\w-]+){_HASH}""",
    re.VERBOSE,
)
_UNRECORDED_MANAGEMENT: Final = re.compile(
    rf"""((azurerm_lb_rule|digitalocean_loadbalancer|google_compute_address)\.[\w-]+_management
    | google_compute_forwarding_rule\.[\w-]+_management_forwarding-rule | oci_core_public_ip\.[\w-]+_management-address
    | kubernetes_service_v1\.[\w-]+_management-service){_HASH}""",
    re.VERBOSE,
)
_UNRECORDED_INTERNAL: Final = re.compile(r"(?:azurerm|oci)_\w+\.([\w-]+_internal-load-balancer_)")


def infer_role(address: str, existing: Collection[str] = ()) -> str:
    """The role of a resource that a version up to 0.6.0 created; empty if it has none.

    Args:
        address: the resource's address.
        existing: the addresses in the state. They show which port an internal load balancer serves.
    """
    if node := _UNRECORDED_NODE.match(address):
        return node[1]
    if _UNRECORDED_MANAGER.fullmatch(address):
        return MANAGER
    if internal := _UNRECORDED_INTERNAL.match(address):
        return "" if any(f".{internal[1]}application" in each for each in existing) else MANAGEMENT
    return MANAGEMENT if _UNRECORDED_MANAGEMENT.fullmatch(address) else ""
