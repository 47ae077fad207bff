"""Access to clusters on Azure, through the Azure CLI and Azure Bastion."""

from collections.abc import Iterator, Sequence
from datetime import datetime, timedelta
from functools import partial
from typing import Any, ClassVar, Final

from attrs import evolve, field, frozen

from aether_infra.cluster.tags import is_manager_worker
from aether_infra.kubernetes.remote import access as kubernetes
from aether_infra.kubernetes.remote.api_server import ManagedKubernetes
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.cli_output import parse, read
from aether_infra.remote.cluster_identity import Identity, match_scope
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, Executable, ExecutableError, Tunnel, private_file
from aether_infra.remote.inventory import (
    MISSING,
    Inventory,
    PlatformNode,
    Role,
    add_missing_core_nodes,
    describe_vm,
)
from aether_infra.remote.key_store import TwoSecretKeyStore
from aether_infra.remote.lock_store import LOCK, LockStore
from aether_infra.remote.node_logs import LogEntry, LogSource
from aether_infra.remote.restarts import SCRIPT_SECONDS, SystemdRestarter
from aether_infra.remote.teardown import ManagerWorkers
from aether_infra.remote.tunnels import Tunnels, application_host, find_management_url

AZ: Final = Executable("az", "https://learn.microsoft.com/cli/azure/install-azure-cli")
KUBELOGIN: Final = Executable("kubelogin", "https://azure.github.io/kubelogin/install.html")


def create_access(cluster: DeployedCluster) -> ClusterAccess:
    """Assemble the access for a cluster's compute type."""
    az = azure_cli(cluster)
    subscription = AzureSubscription(cluster)
    if cluster.namespace:
        return kubernetes.create_access(
            cluster, ManagedKubernetes(subscription, partial(_write_kubeconfig, cluster))
        )
    vms = AzureVms(cluster, az)
    return ClusterAccess(
        cluster=cluster,
        identity=subscription,
        keys=KeyVaultKeys(cluster, az),
        lock=VaultTagLock(cluster, az),
        nodes=vms,
        restarter=SystemdRestarter(partial(_run_command, az)),
        logs=LogAnalytics(cluster, az),
        tunnels=BastionTunnels(cluster, az),
        manager_workers=ManagerVms(cluster, az, vms),
        management_url=find_management_url(cluster, application_host(cluster)),
    )


def azure_cli(cluster: DeployedCluster) -> Executable:
    """Return the Azure CLI for a cluster's subscription."""
    return AZ.bind("--subscription", _subscription(cluster))


def registry_cli(cluster: DeployedCluster) -> Executable:
    """Return the CLI that logs in to the registry."""
    return azure_cli(cluster)


def _subscription(cluster: DeployedCluster) -> str:
    configured = cluster.section.account if cluster.section else None
    return match_scope(cluster, "subscription", configured, "/subscriptions/([^/]+)/")


def _write_kubeconfig(cluster: DeployedCluster, file: str) -> None:
    """Write a kubeconfig that uses the login of the Azure CLI."""
    found = cluster.require("azurerm_kubernetes_cluster")
    options = ["--name", found["name"], "--resource-group", found["resource_group_name"], "--file", file]
    azure_cli(cluster).run("aks get-credentials", *options)
    KUBELOGIN.run("convert-kubeconfig --login azurecli --kubeconfig", file)


@frozen
class _Status:
    code: str = ""
    message: str = ""


def _command_group(node: PlatformNode) -> str:
    return "vmss" if "/virtualmachinescalesets/" in node.target.lower() else "vm"


def _run_command(az: Executable, node: PlatformNode, script: str) -> str:
    command = f"{_command_group(node)} run-command invoke --command-id RunShellScript --ids"
    with private_file(script) as file:
        arguments = [node.target, "--scripts", f"@{file}"]
        statuses = read(az, list[_Status], command, *arguments, at="value", timeout=SCRIPT_SECONDS)
    return "\n".join(each.message for each in statuses)


@frozen
class AzureSubscription(Identity):
    """The subscription."""

    cluster: DeployedCluster

    def verify_account(self) -> str:
        """Compare the subscription with the state. Every call names it, and takes its resource ids from the state."""
        place = f"Azure subscription {_subscription(self.cluster)}"
        group = self.cluster.id_part("id", "(?i)/subscriptions/[^/]+/resourceGroups/([^/]+)")
        return f"{place}, resource group {group}" if group else place


@frozen
class _Tags:
    tags: dict[str, str] = field(factory=dict)


@frozen
class VaultTagLock(LockStore):
    """A tag of the cluster's vault."""

    settle_seconds: ClassVar = 15.0
    cluster: DeployedCluster
    az: Executable

    def read(self) -> tuple[str, str]:
        """Read the tag."""
        vault = self.cluster.require("azurerm_key_vault")["id"]
        return read(self.az, _Tags, "tag list --resource-id", vault, at="properties").tags.get(LOCK, ""), ""

    def write(self, record: str, version: str) -> None:  # noqa: ARG002 - tags have no version
        """Write the tag.

        Source: https://learn.microsoft.com/cli/azure/tag#az-tag-update
        """
        vault = self.cluster.require("azurerm_key_vault")["id"]
        operation = "Merge" if record else "Delete"
        tag = f"{LOCK}={record or self.read()[0]}"
        self.az.query(f"tag update --operation {operation} --resource-id", vault, "--tags", tag)


@frozen
class KeyVaultKeys(TwoSecretKeyStore):
    """Keys in Key Vault."""

    az: Executable

    def read_reference(self, reference: str) -> str:
        """Read a secret by its identifier: `https://<vault>.vault.azure.net/secrets/<name>`."""
        return read(self.az, str, "keyvault secret show --id", reference, at="value")

    def read_secret(self, name: str) -> str:
        """Read a secret from the cluster's vault."""
        vault = self.cluster.require("azurerm_key_vault")
        return self.read_reference(f"{vault['vault_uri'].rstrip('/')}/secrets/{name}")

    def write_secret(self, name: str, value: str) -> None:
        """Add a version to a secret in the cluster's vault."""
        vault = self.cluster.require("azurerm_key_vault")["name"]
        with private_file(value) as file:
            self.az.query(f"keyvault secret set --vault-name {vault} --name {name} --value", f"@{file}")


@frozen
class _OsProfile:
    computer_name: str


@frozen
class _ScaleSetVm:
    id: str
    os_profile: _OsProfile
    time_created: str = ""


@frozen
class AzureVms(Inventory):
    """The VMs in the state, and the instances of the workers' scale set."""

    cluster: DeployedCluster
    az: Executable

    def find(self, *roles: Role) -> list[PlatformNode]:
        """List the VMs."""
        recorded = self.cluster.find("azurerm_linux_virtual_machine")
        nodes = [describe_vm(self.cluster, vm["name"], vm["id"]) for vm in recorded]
        if "worker" in roles:
            nodes += [
                describe_vm(self.cluster, vm.os_profile.computer_name, vm.id, started_at=vm.time_created)
                for vm in self._list_scale_sets()
            ]
        return sorted(node for node in nodes if node.role in roles)

    def inspect(self, *roles: Role) -> list[PlatformNode]:
        """Read the power state of each VM."""
        return add_missing_core_nodes(self.cluster, list(map(self._read_state, self.find(*roles))), roles)

    def _list_scale_sets(self) -> Iterator[_ScaleSetVm]:
        for each in self.cluster.find("azurerm_linux_virtual_machine_scale_set"):
            command = f"vmss list-instances --name {each['name']} --resource-group"
            yield from read(self.az, list[_ScaleSetVm], command, each["resource_group_name"])

    def _read_state(self, node: PlatformNode) -> PlatformNode:
        command = f"{_command_group(node)} get-instance-view --ids"
        try:
            found = self.az.query(command, node.target)
        except ExecutableError as error:
            if "NotFound)" not in error.output:
                raise
            return evolve(node, target="").down(MISSING)
        # `az vm` prints the whole VM, and `az vmss` only its instance view.
        statuses = parse(list[_Status], found.get("instanceView", found), f"az {command}", at="statuses")
        if any(each.code == "PowerState/running" for each in statuses):
            return node
        return node.down(", ".join(each.message or each.code for each in statuses))


@frozen
class _ManagedIdentity:
    user_assigned_identities: dict[str, Any] = field(factory=dict)


@frozen
class _Vm:
    id: str
    name: str
    provisioning_state: str = ""
    tags: dict[str, str] = field(factory=dict)
    identity: _ManagedIdentity = field(factory=_ManagedIdentity)


@frozen
class ManagerVms(ManagerWorkers):
    """The VMs that have the manager's tags and one of the state's managed identities."""

    cluster: DeployedCluster
    az: Executable
    vms: AzureVms

    def stop_manager(self) -> None:
        """Deallocate the manager's VM."""
        for node in self.vms.inspect("manager"):
            if node.target:
                self.az.run("vm deallocate --ids", node.target, timeout=SCRIPT_SECONDS)

    def find(self) -> list[PlatformNode]:
        """List the VMs in the resource groups of the identities."""
        identities = self.cluster.find("azurerm_user_assigned_identity")
        known = {each["id"].lower() for each in identities}
        return [
            PlatformNode("worker", vm.name, vm.id, ready=vm.provisioning_state != "Deleting")
            for group in sorted({each["resource_group_name"] for each in identities})
            for vm in self._list_vms(group)
            if is_manager_worker(self.cluster.name, vm.tags)
            and known.intersection(map(str.lower, vm.identity.user_assigned_identities))
        ]

    def terminate(self, workers: Sequence[PlatformNode]) -> None:
        """Delete VMs. Azure deletes their disks and network interfaces with them."""
        self.az.run("vm delete --yes --ids", *(node.target for node in workers), timeout=SCRIPT_SECONDS)

    def _list_vms(self, resource_group: str) -> list[_Vm]:
        try:
            return read(self.az, list[_Vm], "vm list --resource-group", resource_group)
        except ExecutableError as error:
            if "(ResourceGroupNotFound)" not in error.output:
                raise
            return []


@frozen
class _SyslogRow:
    computer: str
    time_generated: str
    syslog_message: str


@frozen
class LogAnalytics(LogSource):
    """The syslog of the VMs."""

    delay: ClassVar = timedelta(minutes=5)
    cluster: DeployedCluster
    az: Executable

    def read(self, node: PlatformNode | None, since: datetime) -> Iterator[LogEntry]:
        """Query the workspace. Docker uses the container ID as the process name."""
        names = f"{node.name}$" if node else "(node-[0-9]+$|worker-|manager$)"
        query = (
            f"Syslog | where TimeGenerated >= datetime({since:%Y-%m-%dT%H:%M:%SZ}) "
            f"and Computer matches regex '(?i)^{self.cluster.name}-{names}' "
            "and (ProcessName matches regex '^[0-9a-f]{12}$' or SyslogMessage startswith 'aether:')"
        )
        command = f"monitor log-analytics query --workspace {self._find_workspace()} --analytics-query"
        with private_file(query) as file:
            rows = read(self.az, list[_SyslogRow], command, f"@{file}")
        for row in rows:
            source = describe_vm(self.cluster, row.computer, "").name
            yield LogEntry(datetime.fromisoformat(row.time_generated), source, row.syslog_message)

    def _find_workspace(self) -> str:
        rule = self.cluster.require("azurerm_monitor_data_collection_rule")
        resource_id = rule["destinations"][0]["log_analytics"][0]["workspace_resource_id"]
        return read(self.az, str, "monitor log-analytics workspace show --ids", resource_id, at="customerId")


@frozen
class _Subnet:
    id: str = ""


@frozen
class _IpConfiguration:
    subnet: _Subnet = _Subnet()


@frozen
class _Bastion:
    name: str
    resource_group: str
    ip_configurations: list[_IpConfiguration] = field(factory=list)


@frozen
class BastionTunnels(Tunnels):
    """Tunnels through a Bastion in the nodes' virtual network."""

    az: Executable

    def forward(self, node: PlatformNode, remote_port: int, port: int) -> Tunnel:
        """Forward a port to a VM.

        Source: https://learn.microsoft.com/en-us/cli/azure/network/bastion#az-network-bastion-tunnel
        """
        bastion = self._find_bastion()
        place = ["--resource-group", bastion.resource_group, "--name", bastion.name]
        command = f"network bastion tunnel --port {port} --resource-port {remote_port}"
        return self.az.listen(port, command, *place, "--target-resource-id", node.target)

    def _find_bastion(self) -> _Bastion:
        subnet = self.cluster.require("azurerm_network_interface")["ip_configuration"][0]["subnet_id"]
        network = subnet.lower().partition("/subnets/")[0]
        for bastion in read(self.az, list[_Bastion], "network bastion list"):
            if any(each.subnet.id.lower().startswith(f"{network}/") for each in bastion.ip_configurations):
                return bastion
        raise AccessError(
            "the virtual network has no Azure Bastion. List the private range of your VPN in management_cidrs and "
            "deploy, or create a Bastion: https://learn.microsoft.com/azure/bastion/native-client"
        )
