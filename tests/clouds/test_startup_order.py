"""VMs start only after their egress, permissions and firewall exist. AWS has its own tests for this.

Terraform creates independent resources in any order, so the dependency graph must guarantee it.
"""

import re
from pathlib import Path
from typing import Any, Final

import pytest
from stack_order import find_dependencies

from configs import configs_of

CLOUDS: Final = ("gcp", "azure", "oracle", "digitalocean")
MACHINES: Final = r"""
google_container_node_pool google_compute_instance_group_manager google_compute_region_instance_group_manager
azurerm_kubernetes_cluster azurerm_linux_virtual_machine azurerm_linux_virtual_machine_scale_set
oci_containerengine_node_pool oci_core_instance oci_core_instance_pool
digitalocean_kubernetes_cluster digitalocean_droplet digitalocean_droplet_autoscale
"""
NEEDED: Final = r"""
google_compute_firewall google_compute_router_nat google_project_iam_member google_secret_manager_secret_iam_member
azurerm_key_vault_access_policy azurerm_nat_gateway_public_ip_association azurerm_network_security_rule
azurerm_role_assignment azurerm_subnet_nat_gateway_association azurerm_subnet_network_security_group_association
oci_core_nat_gateway oci_core_network_security_group_security_rule oci_core_route_table oci_core_service_gateway
oci_identity_policy
digitalocean_firewall
"""
"""The resource types that provide egress, permissions and firewall rules."""
FOR_OTHERS: Final = re.compile(
    r"\.\S*(administrator|callers|health-check|identity_read|load-balancer|manager|nodes_firewall|pod-policy|public|read-)"
)
"""Resources that no VM needs at startup. Pods get their permissions later, in another stack."""


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("cloud", "config"),
    [pytest.param(cloud, config, id=config.stem) for cloud in CLOUDS for config in configs_of(cloud)],
)
def test_vms_depend_on_their_egress_permissions_and_firewall(
    cloud: str, config: Path, synthesize: Any
) -> None:
    graph = find_dependencies(synthesize(config)[cloud])
    of_nodes = {address for address in graph if not FOR_OTHERS.search(address)}
    machines = {address for address in of_nodes if address.partition(".")[0] in MACHINES.split()}
    needed = {address for address in of_nodes if address.partition(".")[0] in NEEDED.split()}
    assert machines
    for machine in machines:
        assert needed <= graph[machine], machine
