"""The rules of ACM and Route 53 that moto lacks: it issues every certificate, and accepts every record.

Each cites its source, a path under https://docs.aws.amazon.com (as of 2026-12).
"""

import json
from collections.abc import Iterator
from hashlib import sha256
from typing import Any

from moto.acm.models import CertBundle
from moto.acm.responses import AWSCertificateManagerResponse
from moto.elbv2.models import elbv2_backends
from moto.route53.exceptions import ResourceRecordAlreadyExists
from moto.route53.models import Route53Backend, route53_backends

from fake_aws.rules import RejectedError, rule

VALIDATED_BY_DNS: set[str] = set()
"""The ARNs of the certificates that wait for records. moto's timer issues the others, as if by email."""


def validation_record(certificate: Any, name: str) -> dict[str, str]:
    """One record for each account and name, in all regions, and also for the name's wildcard.

    Source: /acm/latest/userguide/dns-validation.html.
    """
    name = name.removeprefix("*.")
    digest = sha256(f"{certificate.arn.split(':')[4]} {name}".encode()).hexdigest()
    return {
        "Name": f"_{digest[:32]}.{name}.",
        "Type": "CNAME",
        "Value": f"_{digest[32:]}.acm-validations.aws.",
    }


def list_public_zones() -> Iterator[Any]:
    for partitions in [*route53_backends.values()]:
        for backend in [*partitions.values()]:
            yield from (zone for zone in [*backend.zones.values()] if not zone.private_zone)


def read_records(zone: Any, name: str, type_: str) -> list[str]:
    return [
        value for each in [*zone.rrsets] if (each.name, each.type) == (name, type_) for value in each.records
    ]


def resolve_publicly(name: str, type_: str) -> list[str]:
    """What the internet sees. A registrar delegates the outermost zone, and each further one needs an NS record.

    Source: /acm/latest/userguide/troubleshooting-DNS-validation.html, and
    /Route53/latest/DeveloperGuide/dns-routing-traffic-for-subdomains.html.
    """
    containing = (zone for zone in list_public_zones() if f".{name}".endswith(f".{zone.name}"))
    authority = None
    for zone in sorted(containing, key=lambda zone: len(zone.name)):
        if not authority or (zone.name != authority.name and read_records(authority, zone.name, "NS")):
            authority = zone
    return read_records(authority, name, type_) if authority else []


def validate_by_dns() -> None:
    """Issue a certificate only once the internet sees all of its records."""
    request, check, describe = (
        AWSCertificateManagerResponse.request_certificate,
        CertBundle.check,
        CertBundle.describe,
    )

    def request_certificate(self: Any) -> Any:
        response = request(self)
        if self._get_param("ValidationMethod") == "DNS":
            VALIDATED_BY_DNS.add(json.loads(response)["CertificateArn"])
        return response

    def describe_certificate(self: Any) -> dict[str, Any]:
        described: dict[str, Any] = describe(self)
        certificate = described["Certificate"]
        for option in certificate.get("DomainValidationOptions", ()):
            option["ResourceRecord"] = validation_record(self, option["DomainName"])
        certificate["SubjectAlternativeNameSummaries"] = certificate[
            "SubjectAlternativeNames"
        ]  # for the list
        return described

    def check_certificate(self: Any) -> None:
        if self.arn not in VALIDATED_BY_DNS:
            check(self)
            return
        options = self.describe()["Certificate"]["DomainValidationOptions"]
        records = [option["ResourceRecord"] for option in options]
        if all(each["Value"] in resolve_publicly(each["Name"], "CNAME") for each in records):
            self.status = "ISSUED"

    AWSCertificateManagerResponse.request_certificate = request_certificate
    CertBundle.describe = describe_certificate
    CertBundle.check = check_certificate


def reject_second_record() -> None:
    """Source: /Route53/latest/APIReference/API_ChangeResourceRecordSets.html (CREATE)."""
    change = Route53Backend.change_resource_record_sets

    def change_records(self: Any, zoneid: str, change_list: list[dict[str, Any]]) -> None:
        existing = {(each.name, each.type) for each in self.get_hosted_zone(zoneid).rrsets}
        for each in change_list:
            record = each["ResourceRecordSet"]
            key = (record["Name"].removesuffix(".") + ".", record["Type"])
            if each["Action"] == "DELETE":
                existing.discard(key)
            elif each["Action"] == "CREATE" and key in existing and "SetIdentifier" not in record:
                raise ResourceRecordAlreadyExists(name=key[0], _type=key[1])
        change(self, zoneid, change_list)

    Route53Backend.change_resource_record_sets = change_records


@rule("RequestCertificate")
def check_first_name(given: dict[str, Any], _: str, __: str) -> None:
    """Source: /acm/latest/APIReference/API_RequestCertificate.html (DomainName)."""
    if len(given["DomainName"]) > 64:
        raise RejectedError("InvalidDomainValidationOptionsException", "The first name exceeds 64 characters")


@rule("DeleteCertificate")
def check_certificate_is_unused(given: dict[str, Any], account: str, region: str) -> None:
    """Source: /acm/latest/APIReference/API_DeleteCertificate.html (ResourceInUseException)."""
    for balancer in [*elbv2_backends[account][region].load_balancers.values()]:
        for listener in [*balancer.listeners.values()]:
            if given["CertificateArn"] in f"{listener.certificate} {listener.certificates}":
                raise RejectedError("ResourceInUseException", f"{listener.arn} uses the certificate")


def install() -> None:
    validate_by_dns()
    reject_second_record()
