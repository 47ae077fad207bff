"""Host names in Oracle Cloud DNS."""

from typing import Unpack

from cdktf import TerraformResourceLifecycle, Token
from constructs import Construct

from aether_infra.oracle.bindings.dns_rrset import DnsRrset
from aether_infra.oracle.bindings.dns_zone import DnsZone
from aether_infra.oracle.constructs.compartment import Compartment
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.domain import DomainConstruct
from aether_infra.terraform.pinning import pin_dns_zone
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated


class Domain(DomainConstruct):
    """A public host name in Oracle Cloud DNS.

    A new zone takes effect once the parent domain delegates to its name servers.

    Args:
        compartment: the compartment for a new zone.
        name: the host name, such as `orders.example.com`.
        zone_id: OCID of an existing zone. Default: a new zone for the host name.
        protect: whether Terraform blocks deleting a new zone, which would break the delegation.

    Attributes:
        zone_id: OCID of the zone.
        name_servers: the name servers of a new zone.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        compartment: Compartment,
        name: str,
        zone_id: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.name = name
        self.protect = protect
        if protect:
            pin_dns_zone(self, existing_zone=bool(zone_id))
        self.name_servers: list[str] = []
        if zone_id is None:
            zone = DnsZone(
                self, "zone", compartment_id=compartment.compartment_id, name=name, zone_type="PRIMARY"
            )
            add_protection(zone, protect=protect)
            zone_id = zone.id
            self.name_servers = Token.as_list(zone.interpolation_for_attribute("nameservers[*].hostname"))
        self.zone_id = zone_id
        self._finish(compartment)

    def point_to(self, address: str, *, scope: Construct | None = None) -> None:
        """Create the A record. If `scope`, the owner of the address, is in another stack, it is created there."""
        scope = self._claim_record(scope)
        record = {"domain": self.name, "rtype": "A", "rdata": address, "ttl": 60}
        DnsRrset(
            scope,
            "Resource" if scope is self else "record",
            zone_name_or_id=self.zone_id,
            domain=self.name,
            rtype="A",
            items=[record],
            # Terraform propagates this to the address and the zone, so set it only while they cannot be replaced.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=self.protect),
        )
