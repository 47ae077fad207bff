"""Host names in Route 53, with ACM certificates."""

from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Unpack

from attrs import frozen
from cdktf import Postcondition, TerraformResource, TerraformResourceLifecycle
from cdktf_cdktf_provider_aws.acm_certificate import AcmCertificate
from cdktf_cdktf_provider_aws.acm_certificate_validation import AcmCertificateValidation
from cdktf_cdktf_provider_aws.route53_record import Route53Record, Route53RecordAlias
from constructs import Construct

from aether_infra.aws.constructs.validation_function import ValidationFunction
from aether_infra.aws.constructs.zone_search import (
    ZoneSearch,
    name_setting,
    warn_of_better_zone,
    warn_once_of_given_zone,
)
from aether_infra.aws.host_names import ADDITIONAL_NAME, find_long_names, find_unlisted_names, validated_name
from aether_infra.terraform.argument_checks import find_item_problems, find_references, reject
from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.component import (
    Component,
    MetaArguments,
    is_own_stack,
    provider_of,
    use_provider_of,
)
from aether_infra.terraform.domain import DomainConstruct
from aether_infra.terraform.moves import Forgotten
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import to_token
from aether_infra.terraform.tree import stack_of


@frozen(kw_only=True)
class _Host:
    """One host name of a `Domain`."""

    name: str
    is_additional: bool
    zone_id: str
    is_searched: bool
    """Whether `ZoneSearch` chose the zone. A later search can choose another zone, but deployed records do not move."""
    private_zone_id: str | None

    @property
    def prefix(self) -> str:
        return prefix_of(self.name) if self.is_additional else ""

    @property
    def validation_record_id(self) -> str:
        """The construct id of the validation record, if Terraform manages it."""
        prefix = prefix_of(validated_name(self.name)) if self.is_additional else ""
        return f"{prefix}validation-record"

    @property
    def zone_argument(self) -> str:
        return "additional_zone_ids" if self.is_additional else "zone_id"


def prefix_of(additional_name: str) -> str:
    """The start of the construct ids that belong to an additional name. No host name contains an underscore."""
    return f"{additional_name.replace('*', '_')}-"


class Domain(DomainConstruct):
    """The host names of a load balancer, in existing Route 53 zones.

    If the zones are in another account, pass that account's `provider`. Certificates use the load balancer's provider.

    Args:
        name: the host name, such as `orders.example.com`.
        zone_id: id of the hosted zone, which must be public to validate a certificate; default: the most specific
            public zone that contains the name when its record is created.
        private_zone_id: id of a private zone that also gets the records, for the clients in its VPCs.
        additional_names: further host names, or wildcards such as `*.example.com`. Each gets a record, and a
            certificate of its own, so that adding or removing one does not affect the others.
        additional_zone_ids: the zone of each additional name that is in neither `zone_id` nor `private_zone_id`.
        keep_validation_records: whether a Lambda function with a new IAM role creates the certificates' validation
            records. They then outlive the stack, because the account's other certificates for a name need the same
            record. With False, Terraform deletes them. Default: True, unless `provider` is not the load balancer's.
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
        private_zone_id: str | None = None,
        additional_names: Sequence[str] = (),
        additional_zone_ids: Mapping[str, str] | None = None,
        keep_validation_records: bool | None = None,
        **meta: Unpack[MetaArguments],
    ) -> None:
        other_zones = additional_zone_ids or {}
        reject(_find_problems(name, additional_names, other_zones))
        if private_zone_id and private_zone_id == zone_id:
            raise ValueError("private_zone_id must differ from zone_id: remove one of them")
        super().__init__(scope, id_, **meta)
        self.name = name
        self.additional_names = tuple(additional_names)
        self._host = self._locate(name, zone_id, private_zone_id, is_additional=False)
        self._additional_hosts = [
            self._locate(each, other_zones[each], None)
            if each in other_zones
            else self._locate(each, zone_id, private_zone_id)
            for each in additional_names
        ]
        self.zone_id = self._host.zone_id
        self._keeps_records = keep_validation_records
        self._validations: dict[str, AcmCertificateValidation] = {}
        self._validation_records: dict[str, Route53Record] = {}
        self._certificate_resources: list[TerraformResource] = []

    @cached_property
    def _search(self) -> ZoneSearch:
        return ZoneSearch(self)

    def _locate(
        self, name: str, zone_id: str | None, private_zone_id: str | None, *, is_additional: bool = True
    ) -> _Host:
        prefix = prefix_of(name) if is_additional else ""
        return _Host(
            name=name,
            is_additional=is_additional,
            zone_id=zone_id
            or self._search.find(name, prefix=prefix, warns_of_private_zones=not private_zone_id),
            is_searched=not zone_id,
            private_zone_id=private_zone_id,
        )

    def add_certificate(self, user: Construct | None = None) -> str:
        """Create an ACM certificate, which AWS renews. Resources that use the returned ARN wait until it is issued.

        Args:
            user: the construct in whose account and region the certificate must be; default: this one.

        Raises:
            ValueError: the name is too long for a certificate.
        """
        return self._add_certificates([self._host], user)[self.name]

    def add_additional_certificates(self, user: Construct | None = None) -> dict[str, str]:
        """Create a certificate for each additional name, as `add_certificate` does. Returns the ARNs by name."""
        return self._add_certificates(self._additional_hosts, user)

    def _add_certificates(self, hosts: Sequence[_Host], user: Construct | None) -> dict[str, str]:
        if not is_own_stack(self._stack):  # `aether.toml` has its own check, and `export` tries longer names.
            remedy = "Use a shorter name, or pass certificate_arn= to the load balancer"
            too_long = find_long_names(each.name for each in hosts)
            reject(f"a host name of {self.node.path} {each}. {remedy}" for each in too_long)
        if self._keeps_records is None:
            # A provider of the domain's own is usually a role in a central account that may only change records.
            is_own = (
                user and stack_of(user) is self._stack and provider_of(self) not in {None, provider_of(user)}
            )
            self._keeps_records = not is_own
        for host in hosts:
            if host.name not in self._validations:
                self._validations[host.name] = self._request_certificate(host)
        for resource in self._certificate_resources:
            use_provider_of(resource, user)
        return {host.name: self._validations[host.name].certificate_arn for host in hosts}

    def _request_certificate(self, host: _Host) -> AcmCertificateValidation:
        certificate = AcmCertificate(
            self,
            f"{host.prefix}certificate",
            domain_name=host.name,
            validation_method="DNS",
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True),
        )
        option = f"one({resource_address(certificate)}.domain_validation_options)"
        add_record = self._add_kept_record if self._keeps_records else self._add_managed_record
        record = add_record(host, option)
        validation = AcmCertificateValidation(
            self,
            f"{host.prefix}validation",
            certificate_arn=certificate.arn,
            validation_record_fqdns=[to_token(f'trimsuffix({option}.resource_record_name, ".")')],
            depends_on=[record],
            # The name follows from the certificate, so another expression for it must not repeat the validation.
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True, ignore_changes=["validation_record_fqdns"]
            ),
        )
        self._certificate_resources += [certificate, validation]
        return validation

    @cached_property
    def _function(self) -> ValidationFunction:
        zone_ids = {each.name: self._remember_zone(each) for each in (self._host, *self._additional_hosts)}
        return ValidationFunction(self, "validation-function", zone_ids=zone_ids)

    def _remember_zone(self, host: _Host) -> str:
        """Keep the zone that the search has found first, as the host's other records do."""
        zone = DataResource(
            self,
            f"{host.prefix}record-zone",
            input={"id": host.zone_id},
            triggers_replace={"name": host.name},
            lifecycle=TerraformResourceLifecycle(ignore_changes=["input"]) if host.is_searched else None,
        )
        return to_token(f"{resource_address(zone)}.input.id")

    def _add_kept_record(self, host: _Host, option: str) -> TerraformResource:
        """Create the validation record with the function. `option` is the expression that describes the record."""
        if not self.node.try_find_child(host.validation_record_id):
            Forgotten(self, host.validation_record_id, "aws_route53_record")
        return self._function.create_record(
            f"{host.prefix}record",
            host_name=host.name,
            name=to_token(f"{option}.resource_record_name"),
            value=to_token(f"{option}.resource_record_value"),
        )

    def _add_managed_record(self, host: _Host, option: str) -> TerraformResource:
        """Create the validation record as a resource. `option` is the expression that describes the record."""
        # If two resources managed one record, removing either of them would delete it.
        shared_by = validated_name(host.name)
        if shared_by in self._validation_records:
            return self._validation_records[shared_by]
        ignored = ["zone_id"] if host.is_searched else []
        if host.is_additional:
            # The resource's id already determines these values. They are unknown while another certificate takes over
            # the record. Terraform would then replace the record, and so delete what it has just written.
            ignored += ["name", "type", "records"]
        self._validation_records[shared_by] = Route53Record(
            self,
            host.validation_record_id,
            zone_id=host.zone_id,
            name=to_token(f"{option}.resource_record_name"),
            type=to_token(f"{option}.resource_record_type"),
            records=[to_token(f"{option}.resource_record_value")],
            ttl=60,
            allow_overwrite=True,  # Another certificate may have created the same record.
            lifecycle=TerraformResourceLifecycle(create_before_destroy=True, ignore_changes=ignored or None),
        )
        return self._validation_records[shared_by]

    def _expect_private_clients(self) -> None:
        """Warn once that the zone must be public. Call this for an internal load balancer that gets a certificate."""
        if not self._host.private_zone_id and not self.node.try_find_child("validation-zone"):
            warn_once_of_given_zone(self, self._host.zone_id, is_given=not self._host.is_searched)

    def point_to(self, dns_name: str, zone_id: str, scope: Construct | None = None) -> None:
        """Create the alias records for a load balancer.

        Args:
            dns_name: the load balancer's DNS name.
            zone_id: the load balancer's hosted zone.
            scope: the parent of the records, if the load balancer is in a different stack.

        Raises:
            ValueError: the host name already has a record.
        """
        owner = self._claim_record(scope)
        alias = Route53RecordAlias(name=dns_name, zone_id=zone_id, evaluate_target_health=True)
        record = _add_records(owner, self._host, alias)
        if self._host.is_searched and stack_of(owner) is self._stack:
            self.zone_id = record.zone_id  # Later users of `zone_id` get the zone of the deployed record.
        for host in self._additional_hosts:
            _add_records(owner, host, alias)


def _add_records(scope: Construct, host: _Host, alias: Route53RecordAlias) -> Route53Record:
    """Add the records of one host name, and return the one in its main zone."""
    lifecycle = TerraformResourceLifecycle(
        create_before_destroy=True,
        ignore_changes=["zone_id"] if host.is_searched else None,
        postcondition=_require_zone(scope, host.zone_argument) if host.is_additional else None,
    )
    record = Route53Record(
        scope,
        f"{host.prefix}record",
        zone_id=host.zone_id,
        name=host.name,
        type="A",
        alias=alias,
        lifecycle=lifecycle,
    )
    if host.is_searched:
        warn_of_better_zone(record, host.zone_id, setting=name_setting(scope, host.zone_argument))
    if host.private_zone_id:
        argument = host.zone_argument if host.is_additional else "private_zone_id"
        Route53Record(
            scope,
            f"{host.prefix}private-record",
            zone_id=host.private_zone_id,
            name=host.name,
            type="A",
            alias=alias,
            lifecycle=TerraformResourceLifecycle(
                create_before_destroy=True, postcondition=_require_zone(scope, argument)
            ),
        )
    return record


def _require_zone(scope: Construct, argument: str) -> list[Postcondition]:
    """Fail the apply if the host name is outside the zone. The provider would silently append the zone's name."""
    message = (
        "The zone ${self.zone_id} does not contain ${self.name}, so Route 53 has named the record ${self.fqdn}. "
        f"Set {name_setting(scope, argument)} to the right zone."
    )
    condition = '${length(split(".", self.fqdn)) == length(split(".", self.name))}'
    return [Postcondition(condition=condition, error_message=message)]


def _find_problems(name: str, additional_names: Sequence[str], zone_ids: Mapping[str, str]) -> Iterator[str]:
    if references := [*find_references(additional_names=additional_names, additional_zone_ids=[*zone_ids])]:
        yield from references
        return
    yield from find_item_problems("additional_names", additional_names, ADDITIONAL_NAME)
    if len({name, *additional_names}) <= len(additional_names):
        yield "additional_names must not repeat a name, or contain name="
    yield from (f"additional_zone_ids {each}" for each in find_unlisted_names(zone_ids, additional_names))
