"""The base class of the clusters on AKS and virtual machines."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Literal
from zlib import crc32

from cdktf import Fn, TerraformDataSource, TerraformResource, Token
from cdktf_cdktf_provider_azurerm.data_azurerm_client_config import DataAzurermClientConfig
from cdktf_cdktf_provider_azurerm.network_security_rule import NetworkSecurityRule

from aether_infra.azure.config import USE_GATEWAY, VM_SIZE, AzureConfig
from aether_infra.azure.constructs.identity import Identity
from aether_infra.azure.constructs.load_balancer import Address
from aether_infra.azure.constructs.logs import Logs
from aether_infra.azure.constructs.network import AnyNetwork, Network
from aether_infra.azure.constructs.node_access import NodeAccess
from aether_infra.azure.constructs.priorities import PriorityGuard
from aether_infra.azure.constructs.registry import Registry
from aether_infra.azure.constructs.resource_group import AnyResourceGroup
from aether_infra.azure.constructs.tags import add_tags
from aether_infra.cluster.tokens import is_unknown
from aether_infra.config.cluster_facts import Exposure
from aether_infra.config.load import UNKNOWN
from aether_infra.config.node_tables import PORT
from aether_infra.terraform.argument_checks import check_argument, check_single, find_item_problems
from aether_infra.terraform.cloud_cluster import CloudCluster
from aether_infra.terraform.component import shared_data_source
from aether_infra.terraform.pinning import pin_account, pin_network
from aether_infra.terraform.signature import validated
from aether_infra.terraform.stable_id import stable_id


class AzureCluster(CloudCluster):
    """The base of `AksCluster` and `VmCluster`."""

    _REFERENCE_PREFIX = "https://"
    _exposure = Exposure(https_advice=USE_GATEWAY)

    access: NodeAccess
    identity: Identity
    protect: bool
    resource_group: AnyResourceGroup

    @property
    def application_url(self) -> str:
        """URL of the deployed applications, or an empty string if they are not exposed."""
        return self.access.application_url

    @property
    def management_url(self) -> str:
        """URL of the management API, or an empty string without `management_cidrs`."""
        address = self.access.addresses.get("management")
        return f"{address.url}:{self.cluster.ports.management}" if address else ""

    @validated()
    def allow_to(
        self, target: TerraformResource | TerraformDataSource, port: int, *, priority: int | None = None
    ) -> None:
        """Allow the nodes to reach a database. Their outbound traffic is unrestricted, so the rule goes on the target.

        Args:
            target: a network security group, which then allows the nodes' subnet. Or a PostgreSQL flexible server with
                public access, which then allows the NAT gateway's address.
            port: the TCP port.
            priority: priority of the security rule. Default: 2000 to 3999, derived from the cluster name and the port.

        Raises:
            ValueError: the target has an unsupported type, or the nodes' public address is unknown.
        """
        check_argument("port", port, PORT)
        check_single("target", target)
        type_ = getattr(target, "terraform_resource_type", "")
        name = f"{self.cluster.name}-{port}"
        is_group = type_ == "azurerm_network_security_group"
        if not is_group and type_ != "azurerm_postgresql_flexible_server":
            raise ValueError("target must be a NetworkSecurityGroup or a PostgresqlFlexibleServer")
        id_ = stable_id(self, "to", target, port if is_group else "")  # a server's rule covers all ports
        if self.node.try_find_child(id_):
            return
        if is_group:
            rule = NetworkSecurityRule(
                self,
                id_,
                name=f"from-{name}",
                resource_group_name=target.get_string_attribute("resource_group_name"),
                network_security_group_name=target.get_string_attribute("name"),
                priority=priority or 2000 + crc32(name.encode()) % 2000,
                direction="Inbound",
                access="Allow",
                protocol="Tcp",
                source_address_prefix=self.network.subnet_cidr,
                source_port_range="*",
                destination_address_prefix="*",
                destination_port_range=str(port),
            )
            PriorityGuard(rule, target)
        elif isinstance(self.network, Network):
            from cdktf_cdktf_provider_azurerm import (  # noqa: PLC0415 - few stacks need it
                postgresql_flexible_server_firewall_rule as firewall,
            )

            firewall.PostgresqlFlexibleServerFirewallRule(
                self,
                id_,
                name=self.cluster.name,
                server_id=target.get_string_attribute("id"),
                start_ip_address=self.network.public_ip.ip_address,
                end_ip_address=self.network.public_ip.ip_address,
            )
        else:
            raise ValueError(
                "the public address of an ExistingNetwork is unknown: add the firewall rule yourself"
            )

    @validated()
    def grant(self, role: str, resource: TerraformResource | TerraformDataSource | str) -> None:
        """Assign a role to the nodes' managed identity.

        Args:
            role: name of a built-in role, such as `Storage Blob Data Contributor`.
            resource: the resource or its ID.
        """
        check_single("resource", resource)
        resource_id = resource if isinstance(resource, str) else resource.get_string_attribute("id")
        if not resource_id.startswith("/") and not Token.is_unresolved(resource_id):
            raise ValueError("resource must be a construct or an ID such as /subscriptions/ID/…")
        id_ = stable_id(self.identity, "grant", role, resource)
        if not self.identity.node.try_find_child(id_):
            self.identity.allow(id_, resource_id, role)

    def _add_parts(
        self,
        network: AnyNetwork | None,
        registry: Registry | None,
        logs: Logs | None,
        *,
        zonal: bool,
        source: Literal["containers", "machines"],
    ) -> None:
        """Use the given network, registry and logs, and create the missing ones."""
        name = self.cluster.name
        group = self.resource_group
        protect = self.protect
        self.network = network or Network(
            self, "network", resource_group=group, name=name, zonal=zonal, protect=protect
        )
        self.registry = registry or Registry(
            self, "registry", resource_group=group, repository=f"{name}-node", protect=protect
        )
        self.logs = logs or Logs(
            self, "logs", resource_group=group, name=name, source=source, protect=protect
        )

    def _record_keys(self, zones: Sequence[str], **keys: object) -> None:
        """Record the arguments that the rules of a file apply to, under the names of their keys."""
        location = getattr(self.resource_group, "location_input", None)  # A data source has none.
        self._file_rules.record({"cloud.secrets": self._secret_references})
        self._file_rules.record_section(
            AzureConfig,
            compute=self._COMPUTE_TYPE.name,
            location=location.replace(" ", "").lower() if location and zones else UNKNOWN,
            availability_zones=zones,
            vpc_cidr=self.network.cidr,
            **keys,
        )

    def _finish(self, *parts: object, network: object = None) -> None:
        """Also record whom each address admits."""
        for port, address in self.access.addresses.items():
            cidrs = self.access._clients[port]  # noqa: SLF001
            self._record_listener(port, cidrs, network_cidr=self.network.cidr, public=bool(address.public_ip))
        super()._finish(*parts, network=network)

    def _add_tags(self, tags: Mapping[str, str]) -> None:
        add_tags(self, tags)

    def _pin_account(self) -> None:
        client = shared_data_source(self, "aether-azure-client", DataAzurermClientConfig)
        pin_account(self, "Azure subscription", Fn.lower(client.subscription_id))

    def _pin_settings(self) -> None:
        pin_network(self, None if isinstance(self.network, Network) else self.network.subnet_id)


def find_vm_problems(zones: Sequence[str], **sizes: str | None) -> Iterator[str]:
    """Yield the problems with the zones and the sizes of a cluster's VMs."""
    for name, size in sizes.items():
        # Only the prefix is checked, because `export` appends a marker.
        if size is not None and not size.startswith("Standard_") and not Token.is_unresolved(size):
            yield f"{name} must be {VM_SIZE.description}; got {size!r}"
    if is_unknown(zones):
        yield 'zones must be known at synthesis: pass a list such as ["1", "2", "3"], not a reference'


def find_secret_problems(secrets: Mapping[str, str] | None) -> Iterator[str]:
    """Yield the values that refer neither to a Key Vault secret nor to a Kubernetes Secret, which pods can read."""
    stored = {key: each for key, each in (secrets or {}).items() if not str(each).startswith("kubernetes:")}
    return find_item_problems("secrets", stored, AzureConfig.secret_reference)


def find_address_problems(
    address: Address | None, internal_address: Address | None, network: AnyNetwork | None, *, public: bool
) -> Iterator[str]:
    """Yield the contradictions between a cluster's private addresses and its other arguments."""
    for name, each in (("address", address), ("internal_address", internal_address)):
        if each and not each.public_ip and each.network is not network:
            yield f"{name} is not in the nodes' network: pass its network as network="
    if public and address and not address.public_ip:
        yield "public=True contradicts address=, which is private: create the Address with public=True"
