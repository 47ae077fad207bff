"""Host names in Cloud DNS."""

from typing import Unpack

from cdktf import Fn, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_google.data_google_dns_managed_zone import DataGoogleDnsManagedZone
from cdktf_cdktf_provider_google.dns_managed_zone import DnsManagedZone
from cdktf_cdktf_provider_google.dns_record_set import DnsRecordSet
from constructs import Construct

from aether_infra.cluster.names import resource_name
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.domain import DomainConstruct
from aether_infra.terraform.pinning import pin_value
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.signature import validated


class Domain(DomainConstruct):
    """A public host name in Cloud DNS.

    A new zone takes effect once the parent domain delegates to its name servers. Google does not delete a zone that
    still contains other records.

    Args:
        name: the host name, such as `orders.example.com`.
        zone: name of an existing managed zone. Default: a new zone for the host name.
        protect: whether Terraform blocks deleting a new zone, which would break the delegation.

    Attributes:
        zone: the managed zone.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        zone: str | None = None,
        protect: bool = True,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.name = name
        self.zone: DnsManagedZone | DataGoogleDnsManagedZone
        if zone:
            self.zone = DataGoogleDnsManagedZone(self, "Resource", name=zone)
            DataResource(self, "zone-kind", input={"value": "existing"})
            return
        if protect:
            message = (
                "The record would move to a new zone that the parent domain does not delegate to. Create the zone and "
                "the record yourself, delegate the zone, and then set dns_zone to it."
            )
            pin_value(self, "zone-kind", "new", message)
        self.zone = DnsManagedZone(
            self,
            "Resource",
            name=Token.as_string(Fn.replace(name, ".", "-"))
            if Token.is_unresolved(name)
            else resource_name("zone" if name[0].isdigit() else "", *name.split(".")),  # no leading digit
            dns_name=f"{name}.",
            dnssec_config={"state": "on"},
        )
        add_protection(self.zone, protect=protect)

    def _serves_any_provider(self, user: Construct) -> bool:
        """A record in another stack names the zone's project."""
        del user
        return True

    def point_to(self, address: str, *, scope: Construct | None = None) -> None:
        """Create the A record.

        Args:
            address: an IPv4 address.
            scope: the construct that owns the address. If it is in another stack, the record is created there.

        Raises:
            ValueError: the host name already has a record.
        """
        owner = self._claim_record(scope)
        DnsRecordSet(
            owner,
            "record",
            project=None if owner is self else self.zone.project,
            managed_zone=self.zone.name,
            name=f"{self.name}.",
            type="A",
            ttl=300,
            rrdatas=[address],
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
