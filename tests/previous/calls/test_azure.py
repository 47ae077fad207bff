"""Every released class, method and argument of `aether_infra.azure` can be used, and reaches the stack."""

from typing import Any

import pytest
from api_program import ACCESS_ARGUMENTS, CLUSTER_ARGUMENTS, SSH_KEY, Program
from cdktf_cdktf_provider_azurerm.kubernetes_cluster import KubernetesCluster
from cdktf_cdktf_provider_azurerm.resource_group import ResourceGroup

from aether_infra import MaintenanceWindow, ScalingConfig, ShutdownConfig, azure

pytestmark = pytest.mark.emulated
PROVIDERS = "/subscriptions/3f2504e0-4f89-41d3-9a0c-0305e82c3301/resourceGroups/platform/providers"
ZONE = f"{PROVIDERS}/Microsoft.Network/dnsZones/example.com"
SECRETS = "https://platform.vault.azure.net/secrets"
INDIRECT = [
    "Address(name)",
    "Domain(name)",
    "Identity.allow_secrets(references)",
    "Logs(source)",
    "Registry(repository)",
    "VmCluster(machine_image)",
    "VmCluster(vm_image)",
]


def test_azure() -> None:
    program = Program("azure")
    group = ResourceGroup(program.stack, "group", name="shop", location="westeurope")
    network = program.add(
        azure.Network,
        resource_group=group,
        name="shop-network",
        cidr="10.44.0.0/16",
        zonal=True,
        protect=False,
    )
    domain = program.add(
        azure.Domain, name="www.example.com", resource_group=group, zone_id=ZONE, protect=False
    )
    program.call(domain.point_to, address="192.0.2.1", scope=program.stack)
    alias = program.add(azure.Domain, name="alias.example.com", resource_group=group, zone_id=ZONE)
    program.call(alias.point_to, public_ip_id=f"{PROVIDERS}/Microsoft.Network/publicIPAddresses/front")
    use_identity(program, group)
    registry = program.add(
        azure.Registry,
        resource_group=group,
        repository="shop-node",
        name="shopimages",
        tier="Premium",
        protect=False,
    )
    shared = CLUSTER_ARGUMENTS | ACCESS_ARGUMENTS | {
        "resource_group": group,
        "secrets": {"DB_PASSWORD": f"{SECRETS}/database"},
        "management_cidrs": ["10.9.0.0/16"],
        "zones": ["1", "2", "3"],
        "spot": True,
        "host_encryption": True,
        "disk_encryption_set_id": f"{PROVIDERS}/Microsoft.Compute/diskEncryptionSets/disks",
        "registry": registry,
    }  # fmt: skip
    use_vms(program, group, network, shared)
    use_aks(program, group, shared)
    program.call(azure.add_tags, program.stack, {"team": "team-blue"})
    program.check("azure", indirect=INDIRECT)


def use_identity(program: Program, group: ResourceGroup) -> None:
    identity = program.add(azure.Identity, name="reports", resource_group=group)
    storage = f"{PROVIDERS}/Microsoft.Storage/storageAccounts/reports"
    program.call(identity.allow, "reader", storage, "Storage Blob Data Reader", description="reads-reports")
    program.call(identity.allow_secrets, [f"{SECRETS}/reports"])


def add_addresses(program: Program, name: str, private_ip: str, **place: Any) -> dict[str, azure.Address]:
    host_name = f"{name}.example.com"
    return {
        "address": program.add(
            azure.Address, name=name, public=True, host_name=host_name, protect=False, **place
        ),
        "internal_address": program.add(
            azure.Address, name=f"{name}-internal", public=False, private_ip=private_ip, **place
        ),
    }


def use_vms(program: Program, group: ResourceGroup, network: azure.Network, shared: dict) -> None:
    logs = program.add(
        azure.Logs, name="vm-logs", resource_group=group, source="machines", retention_days=187, protect=False
    )
    cluster = program.add(
        azure.VmCluster,
        name="machines",
        network=network,
        heap_mib=1111,
        vm_size="Standard_D8s_v5",
        vm_image="Canonical:ubuntu-24_04-lts:server:24.04.202501010",
        data_volume_gib=444,
        admin_username="operations",
        admin_ssh_public_key=SSH_KEY,
        secure_boot=True,
        managed=True,
        idle_timeout_seconds=600,
        logs=logs,
        scaling=ScalingConfig(),
        shutdown=ShutdownConfig(),
        **add_addresses(program, "machines", "10.44.63.250", resource_group=group, network=network),
        **shared,
    )
    program.call(logs.collect_from, network.virtual_network, name="network-logs")
    reports = program.add(azure.SecurityGroup, name="reports", resource_group=group)
    program.call(
        reports.allow, "office", priority=1201, cidrs=["192.0.2.16/28"], port=8301, scope=program.stack
    )
    program.call(reports.allow, "nodes", priority=1202, group=cluster.security_group)
    program.call(
        reports.allow, "front-door", priority=1203, service_tag="AzureFrontDoor.Backend", movable=True
    )
    program.call(cluster.allow_to, reports.group, 8302, priority=1204)
    program.call(
        cluster.grant, "Storage Queue Data Reader", f"{PROVIDERS}/Microsoft.Storage/storageAccounts/orders"
    )
    program.add(
        azure.Manager,
        nodes=cluster,
        image="ghcr.io/acme/manager:1",
        runtime=cluster.manager_settings,
        api_keys=f"{SECRETS}/manager-keys",
        vm_size="Standard_D2s_v4",
        dns_zone_id=ZONE,
        port=8303,
        allowed_cidrs=["192.0.2.80/28"],
    )
    program.add_from_cluster(
        azure.VmCluster,
        "second-machines",
        resource_group=group,
        network=network,
        vm_image="Canonical:ubuntu-24_04-lts:server:24.04.202502020",
        admin_ssh_public_key=f"{SSH_KEY[:-1]}B",
    )


def use_aks(program: Program, group: ResourceGroup, shared: dict) -> None:
    subnet_id = f"{PROVIDERS}/Microsoft.Network/virtualNetworks/platform/subnets/nodes"
    network = program.add(azure.ExistingNetwork, subnet_id=subnet_id, zonal=True)
    workspace_id = f"{PROVIDERS}/Microsoft.OperationalInsights/workspaces/platform"
    logs = {"resource_group": group, "source": "containers", "workspace_id": workspace_id}
    program.add(
        azure.AksCluster,
        name="pods",
        network=network,
        namespace="shop-pods",
        vm_size="Standard_D16s_v5",
        system_vm_size="Standard_D4s_v4",
        system_nodes=2,
        kubernetes_version="1.34",
        sku_tier="Premium",
        outbound_type="userDefinedRouting",
        upgrade_channel="stable",
        node_os_upgrade_channel="SecurityPatch",
        maintenance=MaintenanceWindow(),
        authorized_cidrs=["192.0.2.64/28"],
        admin_group_ids=["11111111-2222-3333-4444-555555555555"],
        pod_cidr="10.48.0.0/16",
        service_cidr="10.52.0.0/20",
        logs=program.add(azure.Logs, name="pod-logs", **logs),
        **add_addresses(program, "pods", "10.45.0.250", resource_group=group, network=network),
        **shared,
    )
    program.add_from_cluster(
        azure.AksCluster,
        "second-pods",
        resource_group=group,
        network=network,
        system_nodes=3,
        sku_tier="Free",
    )
    own = KubernetesCluster(
        program.stack,
        "own-kubernetes",
        name="own",
        location="westeurope",
        resource_group_name="shop",
        default_node_pool={"name": "system"},
    )
    program.call(program.add(azure.Logs, name="own-logs", **logs).collect_from_kubernetes, own)
