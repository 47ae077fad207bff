"""Network security groups."""

from collections.abc import Sequence
from functools import cached_property
from ipaddress import IPv4Network, collapse_addresses
from typing import Any, Final

from cdktf import Annotations, ITerraformDependable, Token
from cdktf_cdktf_provider_azurerm.application_security_group import ApplicationSecurityGroup
from cdktf_cdktf_provider_azurerm.network_security_group import NetworkSecurityGroup
from cdktf_cdktf_provider_azurerm.network_security_rule import NetworkSecurityRule
from constructs import Construct

from aether_infra.azure.constructs.priorities import PriorityGuard
from aether_infra.azure.constructs.resource_group import AnyResourceGroup, placement
from aether_infra.cluster.networks import ANYWHERE
from aether_infra.cluster.tokens import is_unknown

LOWEST_PRIORITY: Final = 4096
MAX_SOURCE_RANGES: Final = 6000
"""A hard limit of each security group. Source:
https://learn.microsoft.com/en-us/azure/azure-resource-manager/management/azure-subscription-service-limits
(as of 2026-12)."""


class SecurityGroup(Construct):
    """A network security group that denies all inbound traffic by default, even from its own virtual network.

    Args:
        name: name of the security group.
        resource_group: its resource group.

    Attributes:
        group: the network security group.
        rules: its rules. VMs that need the traffic must depend on them.
    """

    def __init__(self, scope: Construct, id_: str, *, name: str, resource_group: AnyResourceGroup) -> None:
        super().__init__(scope, id_)
        self.name = name
        self.resource_group = resource_group
        self.group = NetworkSecurityGroup(self, "Resource", name=name, **placement(resource_group))
        self.rules: list[ITerraformDependable] = []
        self._source_ranges = 0
        self._guard = PriorityGuard(self.group, self.group)
        self._add_rule("all-else", LOWEST_PRIORITY, access="Deny", source_address_prefix="*")

    @cached_property
    def members(self) -> ApplicationSecurityGroup:
        """The application security group that identifies this group's VMs in rules."""
        return ApplicationSecurityGroup(self, "members", name=self.name, **placement(self.resource_group))

    def allow(
        self,
        source: str,
        *,
        priority: int,
        cidrs: Sequence[str] = (),
        group: SecurityGroup | None = None,
        service_tag: str | None = None,
        port: int | None = None,
        scope: Construct | None = None,
        movable: bool = False,
    ) -> None:
        """Allow inbound traffic from CIDR ranges, from another security group's VMs, or from an Azure service.

        Args:
            source: a name for the source, used in the rule's construct id and name.
            priority: a unique number from 100 to 4095. Never change it, because Azure cannot swap two priorities.
            cidrs: source CIDR ranges.
            group: source security group.
            service_tag: source service tag, such as `AzureLoadBalancer`.
            port: a TCP port. Default: all traffic.
            scope: the scope of the rule. Default: this construct.
            movable: whether the rule takes the next free priority if another rule has `priority`, and is replaced by
                a later rule with the same `source`.
        """
        if cidrs and ANYWHERE in (cidrs := collapse_cidrs(cidrs)):
            service_tag = "Internet"
            cidrs = []
        self._source_ranges += len(cidrs)
        if self._source_ranges > MAX_SOURCE_RANGES:
            raise ValueError(
                f"{self.node.path}: with the rule for {source}, it has {self._source_ranges} CIDR ranges, but Azure "
                f"allows {MAX_SOURCE_RANGES}: pass fewer, larger ranges"
            )
        if scope is None:
            self._remove_movable(f"from-{source}")
        rule = self._add_rule(
            f"from-{source}",
            priority,
            port,
            scope=scope,
            source_address_prefix=service_tag,
            source_address_prefixes=cidrs or None,
            source_application_security_group_ids=[group.members.id] if group else None,
        )
        if movable:
            self._guard.movable.append(rule)

    def _remove_movable(self, id_: str) -> None:
        """Free a construct id. The new rule gets the same address, so what depends on the old one stays valid."""
        rule = self.node.try_find_child(id_)
        if isinstance(rule, NetworkSecurityRule) and rule in self._guard.movable:
            self._guard.movable.remove(rule)
            self.rules.remove(rule)
            self.node.try_remove_child(id_)
            Annotations.of(self).add_warning(
                f"your rule {id_} replaces the cluster's rule of that name: pass another source to keep both"
            )

    def _add_rule(
        self,
        id_: str,
        priority: int,
        port: int | None = None,
        *,
        access: str = "Allow",
        scope: Construct | None = None,
        **source: Any,
    ) -> NetworkSecurityRule:
        rule = NetworkSecurityRule(
            scope or self,
            id_,
            name=id_,
            resource_group_name=self.resource_group.name,
            network_security_group_name=self.group.name,
            priority=priority,
            direction="Inbound",
            access=access,
            protocol="Tcp" if port else "*",
            source_port_range="*",
            destination_address_prefix="*",
            destination_port_range=str(port or "*"),
            **source,
        )
        if scope is None:
            self.rules.append(rule)
        return rule


def collapse_cidrs(cidrs: Sequence[str]) -> list[str]:
    """Collapse overlapping and adjacent CIDR ranges. Azure rejects a rule whose ranges overlap.

    Source: https://github.com/kubernetes-sigs/cloud-provider-azure/issues/6775 (as of 2026-11).
    """
    if is_unknown(cidrs):
        return list(cidrs)
    tokens = [cidr for cidr in cidrs if Token.is_unresolved(cidr)]
    networks = collapse_addresses(IPv4Network(cidr) for cidr in cidrs if cidr not in tokens)
    return [*map(str, networks), *tokens]
