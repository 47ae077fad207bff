"""Public host names in Route 53, with ACM certificates."""

from __future__ import annotations

from typing import Unpack

from cdktf import TerraformIterator, TerraformLocal, TerraformResource, TerraformResourceLifecycle, Token
from cdktf_cdktf_provider_aws.acm_certificate import AcmCertificate
from cdktf_cdktf_provider_aws.acm_certificate_validation import AcmCertificateValidation
from cdktf_cdktf_provider_aws.data_aws_route53_zone import DataAwsRoute53Zone
from cdktf_cdktf_provider_aws.data_aws_route53_zones import DataAwsRoute53Zones
from cdktf_cdktf_provider_aws.route53_record import Route53Record, Route53RecordAlias
from constructs import Construct

from aether_infra.terraform.arguments import to_operand
from aether_infra.terraform.component import Component, MetaArguments, use_provider_of
from aether_infra.terraform.domain import DomainConstruct
from aether_infra.terraform.signature import validated


class Domain(DomainConstruct):
    """A public host name in an existing Route 53 zone.

    If the zone is in another account, pass that account's `provider`. The certificate uses that of the load balancer.

    Args:
        name: the host name, such as `orders.example.com`.
        zone_id: id of the hosted zone; default: the most specific public zone that contains the name.
        meta: `provider` and `depends_on`: see `Component`.

    Attributes:
        zone_id: id of the hosted zone.
    """

    @validated(extends=Component)
    def __init__(
        self,
        scope: Construct,
        id_: str,
        *,
        name: str,
        zone_id: str | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        super().__init__(scope, id_, **meta)
        self._certificate_arn = ""
        self._certificate_resources: list[TerraformResource] = []
        self.name = name
        self.zone_id = zone_id or self._find_zone()

    def _find_zone(self) -> str:
        """The id of the public zone whose name is the longest suffix of the host name."""
        every = TerraformIterator.from_list(DataAwsRoute53Zones(self, "zones").ids)
        zones = DataAwsRoute53Zone(
            self, "every-zone", for_each=every, zone_id=Token.as_string(every.value)
        ).fqn
        host = to_operand(self, "host-name", self.name)
        names = TerraformLocal(
            self,
            "zone-names",
            f'${{[for zone in {zones} : trimsuffix(zone.name, ".") if !zone.private_zone && '
            f'endswith(format(".%s.", trimsuffix({host}, ".")), format(".%s.", trimsuffix(zone.name, ".")))]}}',
        ).fqn
        longest = f"max([for name in {names} : length(name)]...)"
        longest = f"one([for name in distinct({names}) : name if length(name) == {longest}])"
        # If no zone matches, look up the host name itself, so that the provider's error names it.
        name = f"${{length({names}) == 0 ? {host} : {longest}}}"
        return DataAwsRoute53Zone(self, "zone", name=name, private_zone=False).id

    def add_certificate(self, user: Construct | None = None) -> str:
        """Create an ACM certificate, which AWS renews. Resources that use the returned ARN wait until it is issued.

        Args:
            user: the construct in whose account and region the certificate must be; default: this one.
        """
        self._certificate_arn = self._certificate_arn or self._request_certificate()
        for resource in self._certificate_resources:
            use_provider_of(resource, user)
        return self._certificate_arn

    def _request_certificate(self) -> str:
        certificate = AcmCertificate(
            self,
            "certificate",
            domain_name=self.name,
            validation_method="DNS",
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        option = f"one({certificate.fqn}.domain_validation_options)"
        record = Route53Record(
            self,
            "validation-record",
            zone_id=self.zone_id,
            name=f"${{{option}.resource_record_name}}",
            type=f"${{{option}.resource_record_type}}",
            records=[f"${{{option}.resource_record_value}}"],
            ttl=60,
            allow_overwrite=True,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        validation = AcmCertificateValidation(
            self,
            "validation",
            certificate_arn=certificate.arn,
            validation_record_fqdns=[record.fqdn],
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        self._certificate_resources = [certificate, validation]
        return validation.certificate_arn

    def point_to(self, dns_name: str, zone_id: str, scope: Construct | None = None) -> None:
        """Create an alias record for a load balancer.

        Args:
            dns_name: the load balancer's DNS name.
            zone_id: the load balancer's hosted zone.
            scope: the parent of the record, if the load balancer is in a different stack.

        Raises:
            ValueError: the host name already has a record.
        """
        alias = Route53RecordAlias(name=dns_name, zone_id=zone_id, evaluate_target_health=True)
        Route53Record(
            self._claim_record(scope),
            "record",
            zone_id=self.zone_id,
            name=self.name,
            type="A",
            alias=alias,
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
