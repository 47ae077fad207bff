"""The checks of `doctor --account` for hosted zones and certificates. Each lookup that fails is only a warning."""

from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from attrs import field, frozen

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.host_names import private_domain_name, validated_name, zone_contains
from aether_infra.aws.regions import partition
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.printed_tags import Tag, Tagged
from aether_infra.cluster.tags import CLUSTER
from aether_infra.remote.preflight import CheckResult, recommend, require, tolerate_failure

CLOUDFRONT_REGION: Final = "us-east-1"
KEY_TYPES: Final = "keyTypes=RSA_2048,EC_prime256v1,EC_secp384r1"
"""All that ACM issues. By default, it lists only certificates with RSA keys. Source:
https://docs.aws.amazon.com/acm/latest/APIReference/API_ListCertificates.html."""
CLOUD_MAP: Final = "servicediscovery.amazonaws.com"


@frozen
class _ZoneConfig:
    private_zone: bool = False


@frozen
class _Zone:
    name: str
    id: str
    config: _ZoneConfig = _ZoneConfig()

    @property
    def short_id(self) -> str:
        return self.id.removeprefix("/hostedzone/")

    def __str__(self) -> str:
        return f"{self.name.removesuffix('.')} ({self.short_id})"


@frozen
class _RecordSet:
    name: str
    type: str


@frozen
class _Owner:
    owning_service: str = ""


@frozen
class _VpcZone:
    name: str
    owner: _Owner = _Owner()


@frozen
class _Namespace:
    arn: str
    name: str


@frozen
class _Certificate:
    certificate_arn: str
    domain_name: str
    type: str = ""
    subject_alternative_name_summaries: list[str] = field(factory=list)

    def needs_record_of(self, host_name: str) -> bool:
        names = map(validated_name, [self.domain_name, *self.subject_alternative_name_summaries])
        return self.type == "AMAZON_ISSUED" and validated_name(host_name) in names


class DnsChecks:
    """Compares the host names of a configuration with the zones and certificates that exist."""

    def __init__(self, section: AwsConfig, aws: AwsCli) -> None:
        self._section = section
        self._aws = aws
        self._route53 = aws.assume(section.hosted_zone_role_arn) if section.hosted_zone_role_arn else aws
        self._own_tag = Tag(CLUSTER, section.config.cluster.name)

    def run(self) -> Iterator[CheckResult]:
        """Yield the results of all checks that apply."""
        section = self._section
        if section.host_names:
            yield from tolerate_failure("DNS zones", self._check_zones)
        if section.certificate_names and not section.keeps_validation_records:
            yield from tolerate_failure("other certificates", self._check_certificates)
        if section.vpc_id and not section.in_kubernetes:
            yield from tolerate_failure(f"private zones of {section.vpc_id}", self._check_node_zone)

    @cached_property
    def _zones(self) -> list[_Zone]:
        """The zones of the account, the most specific first."""
        zones = self._route53.read(list[_Zone], "route53 list-hosted-zones", at="HostedZones")
        return sorted(zones, key=lambda zone: -len(zone.name))

    def _list_zones(self, host_name: str, *, private: bool) -> list[_Zone]:
        containing = (zone for zone in self._zones if zone_contains(zone.name, host_name))
        return [zone for zone in containing if zone.config.private_zone == private]

    def _check_zones(self) -> Iterator[CheckResult]:
        section = self._section
        for name in section.host_names:
            has_own_zone = name in section.additional_hosted_zone_ids
            zone_id = section.additional_hosted_zone_ids.get(name, section.hosted_zone_id)
            private_id = None if has_own_zone else section.private_hosted_zone_id
            yield self._check_given_zone(name, zone_id) if zone_id else self._check_search(name)
            yield from self._check_private_zones(name, zone_id, private_id)

    def _name_key(self, host_name: str) -> str:
        is_main = host_name == self._section.config.cloud.domain
        return "hosted_zone_id" if is_main else f'additional_hosted_zone_ids."{host_name}"'

    def _check_search(self, host_name: str) -> CheckResult:
        """Find the zone as the stack does, and print the setting that avoids that search."""
        title = f"public DNS zone for {host_name}"
        key = self._name_key(host_name)
        zones = self._list_zones(host_name, private=False)
        if not zones:
            return CheckResult(title, "create it, or set manage_dns = false")
        if twins := [zone for zone in zones[1:] if zone.name == zones[0].name]:
            return CheckResult(
                title, f"{zones[0]} and {twins[0]} have one name. Set {key} to the delegated one"
            )
        if parent := self._find_undelegating_parent(zones[0]):
            fix = f'the search finds {zones[0]}, which {parent} does not delegate. Set {key} = "{parent.short_id}"'
            return CheckResult(title, fix, needed=False)
        return CheckResult(f'{title}. To avoid the search in every plan, set {key} = "{zones[0].short_id}"')

    def _check_given_zone(self, host_name: str, zone_id: str) -> CheckResult:
        title = f"DNS zone {zone_id} for {host_name}"
        zone = next((each for each in self._zones if each.short_id == zone_id), None)
        if not zone:
            fix = "the account has no such zone. If another account has it, set hosted_zone_role_arn"
            return CheckResult(title, fix)
        if not zone_contains(zone.name, host_name):
            fix = f"{zone} does not contain that name. Set {self._name_key(host_name)} to its zone"
        elif zone.config.private_zone and self._section.certificate_names:
            fix = (
                "it is private, so ACM cannot validate a certificate in it, and the apply would wait for 75 minutes. "
                "Set private_hosted_zone_id instead, beside a public zone, or set certificate_arn"
            )
        elif not zone.config.private_zone and (parent := self._find_undelegating_parent(zone)):
            fix = f"{parent} does not delegate it, so its records do not resolve. Add its NS record there"
        else:
            fix = ""
        return CheckResult(title, fix, needed=False)

    def _find_undelegating_parent(self, zone: _Zone) -> _Zone | None:
        """The enclosing public zone of this account, if it has one and that lacks the zone's NS record."""
        enclosing = self._list_zones(zone.name.removesuffix("."), private=False)
        parent = next((each for each in enclosing if each.name != zone.name), None)
        if not parent:
            return None
        command = "route53 list-resource-record-sets --max-items 1 --start-record-type NS --start-record-name"
        found = self._route53.read(
            list[_RecordSet], command, zone.name, "--hosted-zone-id", parent.short_id, at="ResourceRecordSets"
        )
        return None if _RecordSet(zone.name, "NS") in found else parent

    def _check_private_zones(
        self, host_name: str, zone_id: str | None, private_id: str | None
    ) -> Iterator[CheckResult]:
        """The resolver of a VPC uses its most specific private zone, and never falls back to another zone."""
        zones = self._list_zones(host_name, private=True)
        own = [zone for zone in zones if zone.short_id in {zone_id, private_id}]
        if private_id:
            fix = "the account has no private zone with that ID that contains the name"
            is_found = any(zone.short_id == private_id for zone in own)
            yield require(f"private DNS zone {private_id} for {host_name}", is_found, fix)
        if hiding := [zone for zone in zones if not own or len(zone.name) > len(own[0].name)]:
            fix = (
                f"the VPCs of the private zone {hiding[0]} do not see the cluster's record. If they have clients, "
                f'set private_hosted_zone_id = "{hiding[0].short_id}"'
            )
            yield CheckResult(f"private DNS zones for {host_name}", fix, needed=False)

    def _check_certificates(self) -> Iterator[CheckResult]:
        """Look in the cluster's region, and in the one that has CloudFront's certificates."""
        regions = [self._section.region]
        if partition(regions[0]) == "aws" and CLOUDFRONT_REGION not in regions:
            regions.append(CLOUDFRONT_REGION)
        others = [each for region in regions for each in self._list_sharing_certificates(region)]
        fix = (
            f"the cluster's records also renew {', '.join(others)}. aether-infra deploy and destroy keep them, but "
            "cdktf and Terraform delete them with the domain. See `aether-infra docs clouds/aws`"
        )
        title = f"validation records that no other certificate in {' or '.join(regions)} needs"
        yield recommend(title, not others, fix)

    def _list_sharing_certificates(self, region: str) -> Iterator[str]:
        command = (
            f"acm list-certificates --certificate-statuses ISSUED PENDING_VALIDATION --includes {KEY_TYPES}"
        )
        for each in self._aws.read(list[_Certificate], command, at="CertificateSummaryList", region=region):
            if any(map(each.needs_record_of, self._section.host_names)):
                command = "acm list-tags-for-certificate --certificate-arn"
                tags = self._read_tags(command, each.certificate_arn, region=region)
                if self._own_tag not in tags or region != self._section.region:
                    yield f"{each.domain_name} ({each.certificate_arn})"

    def _read_tags(self, command: str, arn: str, *, region: str = "") -> Sequence[Tag]:
        return self._aws.read(Tagged, command, arn, region=region).tags

    def _check_node_zone(self) -> Iterator[CheckResult]:
        """A VPC cannot have two private zones of one name.

        Source: https://docs.aws.amazon.com/Route53/latest/APIReference/API_CreateHostedZone.html.
        """
        section = self._section
        name = private_domain_name(section.config.cluster.name)
        command = f"route53 list-hosted-zones-by-vpc --vpc-id {section.vpc_id} --vpc-region {section.region}"
        zones = self._aws.read(list[_VpcZone], command, at="HostedZoneSummaries")
        taken = [zone for zone in zones if zone.name == f"{name}." and not self._is_own(zone)]
        fix = "the VPC already has a zone of that name, so the nodes cannot get theirs. Choose another cluster.name"
        yield recommend(f"private DNS zone {name} for the nodes", not taken, fix)

    def _is_own(self, zone: _VpcZone) -> bool:
        if zone.owner.owning_service != CLOUD_MAP:
            return False
        namespaces = self._aws.read(list[_Namespace], "servicediscovery list-namespaces", at="Namespaces")
        arns = [each.arn for each in namespaces if f"{each.name}." == zone.name]
        command = "servicediscovery list-tags-for-resource --resource-arn"
        return any(self._own_tag in self._read_tags(command, arn) for arn in arns)
