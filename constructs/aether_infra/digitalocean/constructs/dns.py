"""Host names in DigitalOcean DNS, and their certificates."""

import json
from typing import Unpack

from cdktf import Fn, Op, Postcondition, TerraformLocal, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_digitalocean.certificate import Certificate
from cdktf_cdktf_provider_digitalocean.data_digitalocean_domain import DataDigitaloceanDomain
from cdktf_cdktf_provider_digitalocean.data_digitalocean_domains import (
    DataDigitaloceanDomains,
    DataDigitaloceanDomainsFilter,
)
from cdktf_cdktf_provider_digitalocean.record import Record
from constructs import Construct

from aether_infra.cluster.names import resource_name
from aether_infra.terraform.annotations import warn_of_foreign_zone
from aether_infra.terraform.argument_checks import to_operand
from aether_infra.terraform.component import Component, MetaArguments
from aether_infra.terraform.domain import DomainConstruct
from aether_infra.terraform.replacement import UNIQUE_SUFFIX
from aether_infra.terraform.signature import validated


class Domain(DomainConstruct):
    """A public host name in DigitalOcean DNS.

    Args:
        name: the host name, such as `orders.example.com`.
        zone: an existing domain in DigitalOcean DNS. Default: the account's closest parent domain of the host name,
            such as `example.com`, or else the host name itself.

    Attributes:
        zone: name of the domain that holds the record.
    """

    @validated(extends=Component)
    def __init__(
        self, scope: Construct, id_: str, *, name: str, zone: str | None = None, **meta: Unpack[MetaArguments]
    ) -> None:
        super().__init__(scope, id_, **meta)
        self.name = name
        self.zone = zone or self._find_zone()
        warn_of_foreign_zone(self, "zone", self.zone, name)
        self.domain = DataDigitaloceanDomain(self, "zone", name=self.zone)  # fails the plan if it is missing

    def _find_zone(self) -> str:
        if Token.is_unresolved(self.name):
            host = to_operand(self, "host-name", self.name)
            labels = f'split(".", {host})'
            parent = f'join(".", slice({labels}, start, length({labels})))'
            parents = f"[for start in range(1, max(1, length({labels}) - 1)) : {parent}]"
            local = TerraformLocal(self, "zone-names", f"${{concat({parents}, [{host}])}}")
            names = local.as_list
            expression = local.fqn
        else:
            parts = self.name.split(".")
            names = [".".join(parts[start:]) for start in range(1, len(parts) - 1)] + [self.name]
            expression = json.dumps(names)
        listed = f'${{join(", ", {expression})}}' if Token.is_unresolved(names) else ", ".join(names)
        zones = DataDigitaloceanDomains(
            self,
            "zones",
            filter=[DataDigitaloceanDomainsFilter(key="name", values=names)],
            lifecycle=TerraformResourceLifecycle(
                postcondition=[
                    Postcondition(
                        condition="${length(self.domains) > 0}",
                        error_message=f"None of these domains is in DigitalOcean DNS: {listed}. Add one.",
                    )
                ]
            ),
        )
        found = f"[for name in {expression} : name if contains({zones.fqn}.domains[*].name, name)]"
        return TerraformLocal(self, "nearest-zone", f"${{{found}[0]}}").as_string

    def _serves_any_provider(self, user: Construct) -> bool:
        """A Let's Encrypt certificate must be in the account of both its domain and its load balancer."""
        return super()._serves_any_provider(user) and not self.node.try_find_child("certificate")

    def add_certificate(self, *, scope: Construct | None = None) -> str:
        """Create a Let's Encrypt certificate, which DigitalOcean renews, and return its name.

        Args:
            scope: the construct that uses it. If it is in another stack, the certificate is created there.
        """
        self._reject_second_record()
        owner = self._scope_for(scope)
        prefix = (
            Token.as_string(Fn.replace(self.name, ".", "-"))
            if Token.is_unresolved(self.name)
            else resource_name(self.name.replace(".", "-"), limit=56)
        )
        return Certificate(
            owner,
            "certificate",
            name=f"{prefix}-{UNIQUE_SUFFIX}",
            type="lets_encrypt",
            domains=[self.name],
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True, ignore_changes=["name"]),
            depends_on=[self.domain] if owner is self else None,
        ).name

    def point_to(self, address: str, *, scope: Construct | None = None) -> None:
        """Create the A record.

        Args:
            address: an IPv4 address.
            scope: the construct that owns the address. If it is in another stack, the record is created there.
        """
        owner = self._claim_record(scope)
        Record(
            owner,
            "Resource" if owner is self else "record",
            domain=self.domain.name,
            type="A",
            name=Token.as_string(
                Fn.conditional(Op.eq(self.zone, self.name), "@", Fn.trimsuffix(self.name, f".{self.zone}"))
            ),
            value=address,
            ttl=60,
        )
