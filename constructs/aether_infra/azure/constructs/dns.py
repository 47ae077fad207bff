"""Host names in Azure DNS."""

from typing import Unpack

from cdktf import Fn, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_azurerm.dns_a_record import DnsARecord
from cdktf_cdktf_provider_azurerm.dns_zone import DnsZone
from constructs import Construct

from aether_infra.azure.constructs.resource_group import AnyResourceGroup, id_part
from aether_infra.terraform.annotations import warn_of_foreign_zone
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.domain import DomainConstruct
from aether_infra.terraform.pinning import pin_dns_zone
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated


class Domain(DomainConstruct):
    """A public host name in Azure DNS.

    A new zone takes effect once the parent domain delegates to its name servers.

    Args:
        name: the host name, such as `orders.example.com`.
        resource_group: the resource group for a new zone.
        zone_id: ID of an existing zone. Default: a new zone for the host name.
        protect: whether Terraform blocks deleting a new zone, which would break the delegation.

    Attributes:
        zone_id: ID of the zone.
        name_servers: the name servers of a new zone.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        resource_group: AnyResourceGroup,
        zone_id: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.name = name
        self.protect = protect
        if protect:
            pin_dns_zone(self, existing_zone=bool(zone_id))
        self.provider = meta.get("provider")
        self.name_servers: list[str] = []
        if zone_id:
            self.zone_id = zone_id
            self.zone_name = id_part(zone_id, 8)
            warn_of_foreign_zone(self, "zone_id", self.zone_name, name)
            self.resource_group_name = id_part(zone_id, 4)
        else:
            zone = DnsZone(self, "Resource", name=name, resource_group_name=resource_group.name)
            add_protection(zone, protect=protect)
            self.zone_id = zone.id
            self.zone_name = name
            self.resource_group_name = resource_group.name
            self.name_servers = zone.name_servers
        self._finish(resource_group)

    def point_to(
        self, *, address: str | None = None, public_ip_id: str | None = None, scope: Construct | None = None
    ) -> None:
        """Create the A record.

        Args:
            address: an IPv4 address. Pass either this or `public_ip_id`.
            public_ip_id: ID of a public IP address, for an alias record.
            scope: the construct that owns the address. If it is in another stack, the record is created there.
        """
        name = self.name.removesuffix(self.zone_name).rstrip(".") or "@"
        if Token.is_unresolved(f"{self.name}{self.zone_name}"):
            name = Fn.coalesce([Fn.trimsuffix(Fn.trimsuffix(self.name, self.zone_name), "."), "@"])
        scope = self._claim_record(scope)
        DnsARecord(
            scope,
            "record",
            name=name,
            zone_name=self.zone_name,
            resource_group_name=self.resource_group_name,
            ttl=60,
            records=[address] if address else None,
            target_resource_id=public_ip_id,
            provider=self.provider if scope is self else None,
            # Terraform propagates this to the address and the zone, so set it only while they cannot be replaced.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=self.protect),
        )
