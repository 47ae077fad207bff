"""The runtime manager of a cluster on Azure virtual machines."""

from typing import Final, Unpack

from attrs import evolve
from cdktf import Fn, Token
from cdktf_cdktf_provider_azurerm.role_definition import RoleDefinition, RoleDefinitionPermissions
from constructs import Construct

from aether_infra.azure.constructs.identity import Identity
from aether_infra.azure.constructs.network import ExistingNetwork
from aether_infra.azure.constructs.resource_group import id_prefix, unique_suffix
from aether_infra.azure.constructs.security_group import SecurityGroup
from aether_infra.azure.constructs.virtual_machine import Interface, VirtualMachine, shell_functions
from aether_infra.azure.constructs.vm import VmCluster
from aether_infra.azure.vm_sizes import data_device, is_arm
from aether_infra.terraform.manager_construct import ManagerArguments, ManagerConstruct, VmManager
from aether_infra.terraform.signature import validated
from aether_infra.terraform.vm_cluster import add_user_data

JOURNAL_GIB: Final = 4
"""The smallest premium disk."""
ACTIONS: Final = (
    "Microsoft.Compute/diskEncryptionSets/read",
    "Microsoft.Compute/disks/delete",
    "Microsoft.Compute/disks/write",
    "Microsoft.Compute/locations/operations/read",
    "Microsoft.Compute/virtualMachineScaleSets/virtualMachines/delete",
    "Microsoft.Compute/virtualMachineScaleSets/virtualMachines/read",
    "Microsoft.Compute/virtualMachines/delete",
    "Microsoft.Compute/virtualMachines/extensions/write",
    "Microsoft.Compute/virtualMachines/read",
    "Microsoft.Compute/virtualMachines/write",
    "Microsoft.Insights/dataCollectionRuleAssociations/write",
    "Microsoft.Insights/dataCollectionRules/read",
    "Microsoft.ManagedIdentity/userAssignedIdentities/assign/action",
    "Microsoft.Network/applicationSecurityGroups/joinIpConfiguration/action",
    *(
        f"Microsoft.Network/dnsZones/{type_}/{action}"
        for type_ in ("A", "AAAA", "CNAME", "TXT")
        for action in ("delete", "write")
    ),
    "Microsoft.Network/loadBalancers/backendAddressPools/join/action",
    "Microsoft.Network/networkInterfaces/delete",
    "Microsoft.Network/networkInterfaces/join/action",
    "Microsoft.Network/networkInterfaces/read",
    "Microsoft.Network/networkInterfaces/write",
    "Microsoft.Network/networkSecurityGroups/join/action",
    "Microsoft.Network/virtualNetworks/subnets/join/action",
)
"""The permissions for the calls in `nodes.py`. Source:
https://learn.microsoft.com/en-us/azure/role-based-access-control/resource-provider-operations (as of 2026-11)."""


class Manager(VmManager):
    """The runtime manager, on its own VM. A new image or setting replaces the VM but keeps its address and journal.

    Args:
        nodes: the cluster. Create it with `scaling=None`.
        api_keys: identifier of a secret with the keys that the manager's API accepts; default: the nodes' keys.
        vm_size: size of the VM; default: a small one with the nodes' CPU architecture.
        dns_zone_id: a DNS zone that the manager may change; default: none.
        shared: `image`, `runtime`, `port` and `allowed_cidrs`: see `ManagerConstruct`.

    Attributes:
        identity: the manager's managed identity.
    """

    @validated(extends=ManagerConstruct)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        nodes: VmCluster,
        api_keys: str | None = None,
        vm_size: str | None = None,
        dns_zone_id: str | None = None,
        **shared: Unpack[ManagerArguments],
    ) -> None:
        super().__init__(scope, id_, nodes, **shared)
        cluster = nodes.cluster
        group = nodes.resource_group
        port = self._port
        name = f"{cluster.name}-manager"
        vm_size = vm_size or ("Standard_B2pls_v2" if is_arm(nodes.settings.vm_size) else "Standard_B2als_v2")
        self.identity = Identity(self, "identity", name=name, resource_group=group)
        self.identity.allow("pull-images", nodes.registry.registry.id, "AcrPull")
        nodes.secrets.allow(self.identity)
        if api_keys:
            self.identity.allow_secrets([api_keys])
        self._allow_actions(nodes, dns_zone_id)

        security_group = self._add_security_group(name, nodes)
        interface = Interface(
            self, "interface", name=name, subnet_id=nodes.network.subnet_id, security_group=security_group
        )
        self.url = f"http://{interface.interface.private_ip_address}:{port}"

        functions = shell_functions(self.identity)
        machine = self._describe_machine(
            environment={"AZURE_CLIENT_ID": self.identity.identity.client_id},
            data_device=data_device(vm_size),
            login_script=f"{functions}log_in",
            secrets_script=functions + "\n".join(self._key_commands(nodes.secrets.script, api_keys)),
        )
        VirtualMachine(
            self,
            "machine",
            name=name,
            resource_group=group,
            settings=evolve(
                nodes.settings,
                vm_size=vm_size,
                keep_size=False,
                image=None,
                identity_id=self.identity.identity.id,
            ),
            user_data=add_user_data(self, "user-data", machine),
            interface=interface,
            data_gib=JOURNAL_GIB,
            zone=nodes.zones[0] if nodes.zones else None,
            logs=nodes.logs,
            protect=nodes.protect,
            dependencies=[*nodes.network.egress, *security_group.rules, *self.identity.permissions],
        )
        nodes._check_manager(self._image, self._allowed_cidrs)  # noqa: SLF001
        self._finish(nodes)

    def _add_security_group(self, name: str, nodes: VmCluster) -> SecurityGroup:
        """Allow clients to reach the manager, and the manager to reach the nodes."""
        security_group = SecurityGroup(self, "security-group", name=name, resource_group=nodes.resource_group)
        nodes.security_group.allow(
            "manager", priority=140, group=security_group, port=nodes.cluster.ports.management
        )
        if self._allowed_cidrs:
            security_group.allow("callers", priority=100, cidrs=self._allowed_cidrs, port=self._port)
        if nodes.network.bastion_cidr:  # for the tunnels of `aether-infra node`
            security_group.allow("bastion", priority=160, cidrs=[nodes.network.bastion_cidr], port=self._port)
        return security_group

    def _allow_actions(self, nodes: VmCluster, dns_zone_id: str | None) -> None:
        """Allow the manager to manage VMs in the cluster's resource group, and to use resources in other groups."""
        group_id = nodes.resource_group.id
        others = {
            "use-subnet": nodes.network.subnet_id if isinstance(nodes.network, ExistingNetwork) else None,
            "encrypt-disks": nodes.settings.disk_encryption_set_id,
            "change-dns": dns_zone_id,
            "collect-logs": nodes.logs.rule.id,
        }
        resources = {id_: resource_id for id_, resource_id in others.items() if resource_id}
        role = RoleDefinition(
            self,
            "role",
            name=f"{nodes.cluster.name}-manager-{unique_suffix(nodes.resource_group)}",
            scope=group_id,
            assignable_scopes=Token.as_list(
                Fn.distinct([group_id, *(id_prefix(each, 5) for each in resources.values())])
            ),
            description=f"Runtime manager of Aether cluster {nodes.cluster.name}",
            permissions=[RoleDefinitionPermissions(actions=list(ACTIONS))],
        )
        for id_, resource_id in {"manage-machines": group_id, **resources}.items():
            self.identity.allow(id_, resource_id, role_definition_id=role.role_definition_resource_id)
