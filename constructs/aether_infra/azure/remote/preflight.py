"""Preflight checks for Azure."""

import shlex
from collections.abc import Iterator, Mapping
from fnmatch import fnmatchcase
from functools import cached_property, partial
from typing import Any, ClassVar

from attrs import evolve, frozen

from aether_infra.azure.config import AzureConfig
from aether_infra.azure.remote.access import AZ, KUBELOGIN, azure_cli
from aether_infra.azure.remote.lookups import list_lookups
from aether_infra.azure.remote.subnet import ExistingSubnet
from aether_infra.cluster.tags import CLUSTER
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import Executable
from aether_infra.remote.preflight import (
    Capacity,
    CheckResult,
    Credentials,
    Location,
    Lookup,
    Preflight,
    ReadDataSources,
    Resource,
    check_quota,
    confirm,
    recommend,
    require,
    tolerate_failure,
)

LOGIN_FILES = (
    "~/.azure/msal_token_cache.json",
    "~/.azure/msal_token_cache.bin",
    "~/.azure/service_principal_entries.json",
)


@frozen
class _VmSize:
    """What a VM size uses of the quotas."""

    family: str
    vcpus: int


class AzurePreflight(Preflight[AzureConfig]):
    """Checks for Azure. kubelogin uses the login of the Azure CLI, and never the provider's `ARM_*` variables."""

    credentials = Credentials(("ARM_CLIENT_ID", "ARM_USE_MSI"), LOGIN_FILES)
    token_executable = KUBELOGIN
    token_credentials = Credentials(
        ("AAD_LOGIN_METHOD", "AZURE_CONFIG_DIR"),
        LOGIN_FILES,
        "run az login: kubelogin ignores ARM_CLIENT_ID and ARM_CLIENT_SECRET",
    )
    permissions: ClassVar = {
        "always": "Microsoft.Resources/subscriptions/resourceGroups/write "
        "Microsoft.Authorization/roleAssignments/write Microsoft.ContainerRegistry/registries/write",
        "aks": "Microsoft.ContainerService/managedClusters/write",
        "vm": "Microsoft.Compute/virtualMachines/write Microsoft.KeyVault/vaults/write",
        "protect": "Microsoft.Authorization/locks/write",
    }
    access_keys: ClassVar = {"aks": ("authorized_cidrs",)}
    region_key = "location"
    default_variables: ClassVar = {"subscription_id": ("ARM_SUBSCRIPTION_ID", "AZURE_SUBSCRIPTION_ID")}

    @cached_property
    def az(self) -> Executable:
        """The Azure CLI."""
        return azure_cli(DeployedCluster.of(self.section))

    def check_route(self) -> CheckResult:
        """Check the route to the management API. That of VMs has no TLS, so it cannot be public."""
        if self.section.in_kubernetes:
            return super().check_route()
        fix = (
            "to reach the cluster, create an Azure Bastion with native client support in its network, or list the "
            "private range of your VPN in cloud.azure.management_cidrs"
        )
        return recommend("route to the management API", bool(self.section.management_cidrs), fix)

    def executables(self) -> list[Executable]:
        """List the Azure CLI, which also writes the kubeconfig."""
        return [AZ]

    def locate(self, read_data_sources: ReadDataSources, _: DeployedCluster) -> Location:
        """Query the provider's subscription."""
        [client] = read_data_sources({"azurerm_client_config": {}})["azurerm_client_config"]
        return {"Azure subscription": client["subscription_id"].lower(), "region": self.section.region}

    def read_location(self, deployed: DeployedCluster) -> Location:
        """Read the subscription of the regional resources. A role assignment or a DNS record can be in another."""
        own = [each for each in deployed.resources if each[1].get("location")]
        subscription = evolve(deployed, resources=own).id_part("id", "/subscriptions/([^/]+)/")
        return {"Azure subscription": subscription.lower()}

    def find_resources(self, _: ReadDataSources) -> Iterator[Resource]:
        """Find the subscription's resources in the region that have the cluster's tag.

        Azure caches the list. Source: https://github.com/Azure/azure-rest-api-specs/issues/21221 (as of 2026-12).
        """
        hits = [
            Resource(each["type"], each["id"])
            for each in self.az.query(f"resource list --tag {CLUSTER}={self.name}")
            if each["location"] in {self.section.region, "global"}  # --tag cannot be combined with --location
        ]
        yield from confirm(hits, self._exists, not_found=r"NotFound\)")

    def _exists(self, resource: Resource) -> bool:
        properties = self.az.query("resource show --ids", resource.name).get("properties") or {}
        return properties.get("provisioningState") not in {"Deleting", "Deleted"}

    def find_bastions(self, state: Mapping[str, Any]) -> Iterator[str]:
        """Treat them as generic resources, because `az network bastion` needs an extension."""
        networks = tuple(
            f"{each['id']}/".lower()
            for address, each in state.items()
            if address.startswith("azurerm_virtual_network.")
        )
        if not networks:
            return
        for bastion in self.az.query("resource list --resource-type Microsoft.Network/bastionHosts"):
            found = self.az.query("resource show --ids", bastion["id"])["properties"]
            places = [each["properties"]["subnet"] for each in found.get("ipConfigurations") or ()]
            places.append(found.get("virtualNetwork"))  # the Developer SKU has no subnet
            if any(each and f"{each['id']}/".lower().startswith(networks) for each in places):
                yield shlex.join(["az", "resource", "delete", "--ids", bastion["id"]])

    def list_lookups(self) -> Iterator[Lookup]:
        """List the existing resources that the configuration names."""
        return list_lookups(self.section)

    def check_account(self) -> Iterator[CheckResult]:
        """Query the VM sizes, the quotas, the AKS versions and an existing subnet."""
        if self.section.host_encryption:
            feature = "--namespace Microsoft.Compute --name EncryptionAtHost"
            registered = self.az.query(f"feature show {feature}")["properties"]["state"] == "Registered"
            yield require("encryption at host", registered, f"az feature register {feature}")
        yield from tolerate_failure("VM sizes and quotas", partial(self._check_capacity, self._capacity()))
        yield from tolerate_failure("AKS versions", partial(self.check_version, self._list_versions))
        if self.section.subnet_id:
            yield from tolerate_failure("subnet_id", partial(self._check_subnet, self.section.subnet_id))

    def _check_subnet(self, subnet_id: str) -> Iterator[CheckResult]:
        subnet = ExistingSubnet(
            self.az, self.section, self.az.query("network vnet subnet show --ids", subnet_id)
        )
        yield from subnet.check_routes()
        yield from subnet.check_security_group(self.resources("azurerm_network_security_rule"))

    def _check_capacity(self, groups: list[Capacity]) -> Iterator[CheckResult]:
        region = self.section.region
        sizes: dict[str, _VmSize] = {}
        for name in sorted({group.size for group in groups}):
            size = self._find_size(name)
            yield require(f"{name} in {region}", size, "choose another VM size or location")
            if size:
                sizes[name] = size
        for usage in self.az.query(f"vm list-usage --location {region}"):
            quota = usage["name"]["value"].lower()
            vcpus = {name: size.vcpus for name, size in sizes.items() if quota in {"cores", size.family}}
            if used := [group for group in groups if group.size in vcpus]:
                yield check_quota(usage["localName"], int(usage["limit"]), used, vcpus.__getitem__)

    def _find_size(self, name: str) -> _VmSize | None:
        # Without --all, the list only has the sizes that the subscription may use.
        for sku in self.az.query(f"vm list-skus --location {self.section.region} --size {name}"):
            if sku["name"] == name:
                capabilities = {each["name"]: each["value"] for each in sku["capabilities"]}
                return _VmSize(family=sku["family"].lower(), vcpus=int(capabilities["vCPUs"]))
        return None

    def _list_versions(self) -> Iterator[str]:
        for minor in self.az.query(f"aks get-versions --location {self.section.region}")["values"]:
            if "KubernetesOfficial" in minor["capabilities"]["supportPlan"]:
                yield from minor["patchVersions"]

    def _capacity(self) -> list[Capacity]:
        def size(value: str) -> str:  # an expression preserves the size of existing VMs
            return self.section.vm_size if "${" in value else value

        groups = [Capacity(size(vm["size"])) for vm in self.resources("azurerm_linux_virtual_machine")]
        pools = [cluster["default_node_pool"] for cluster in self.resources("azurerm_kubernetes_cluster")]
        groups += [
            Capacity(size(pool["vm_size"]), pool["node_count"], pool.get("max_count", 0))
            for pool in [*pools, *self.resources("azurerm_kubernetes_cluster_node_pool")]
            if pool.get("priority") != "Spot"
        ]
        return groups + self.workers(self.section.vm_size)

    def find_granted(self, permissions: list[str]) -> list[str]:
        """Match the permissions against the caller's roles.

        Source: https://learn.microsoft.com/en-us/azure/role-based-access-control/role-definitions#notactions
        """

        def matches(permission: str, patterns: list[str]) -> bool:
            return any(fnmatchcase(permission.lower(), pattern.lower()) for pattern in patterns)

        path = f"/subscriptions/{self.section.account}/providers/Microsoft.Authorization/permissions"
        return [
            permission
            for role in self.az.query(f"rest --url {path}?api-version=2022-04-01")["value"]
            for permission in permissions
            if matches(permission, role["actions"]) and not matches(permission, role["notActions"])
        ]
