"""What `doctor --account` says about hosted zones and certificates, with a fake AWS CLI."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

import cloud_cli
import pytest

from aether_infra.aws.config import AwsConfig
from aether_infra.aws.remote.cli import AwsCli
from aether_infra.aws.remote.dns_checks import DnsChecks
from aether_infra.clouds import load_config_text
from aether_infra.remote.deployment import DeployedCluster

HOST = "shop.eu.example.com"
ZONES = {
    "ZPARENT": ("example.com.", False),
    "ZTWIN": ("example.com.", False),
    "ZCHILD": ("eu.example.com.", False),
    "ZPRIVATE": ("example.com.", True),
    "ZOTHER": ("example.org.", False),
}
CERTIFICATE = 'certificate_arn = "arn:aws:acm:us-west-2:123456789012:certificate/own"'
VPC = (
    'vpc_id = "vpc-01234567"\nprivate_subnet_ids = ["subnet-0123456a", "subnet-0123456b"]\nallowed_cidrs = []'
)
OWN_ROLES = "".join(
    f'{name}_role = "arn:aws:iam::123456789012:role/own"\n'
    for name in ("execution", "task", "rollout", "flow_logs")
)
"""With these keys, Terraform manages the validation records."""
OWN_TAGS = {"Tags": [{"Key": "aether-cluster", "Value": "shop"}]}
type Check = Callable[..., list[str]]


@pytest.fixture
def check(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Check:
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")

    def run(keys: str, zones: str = "ZPARENT", answers: dict[str, Any] | None = None) -> list[str]:
        listed = [
            {"Id": f"/hostedzone/{id_}", "Name": ZONES[id_][0], "Config": {"PrivateZone": ZONES[id_][1]}}
            for id_ in zones.split()
        ]
        defaults = {
            "aws route53 list-hosted-zones": {"HostedZones": listed},
            "aws route53 list-resource-record-sets": {"ResourceRecordSets": []},
            "aws acm list-certificates": {"CertificateSummaryList": []},
        }
        cloud_cli.install(tmp_path, defaults | (answers or {}))
        config = load_config_text(f'cluster.name = "shop"\ncloud.domain = "{HOST}"\n[cloud.aws]\n{keys}')
        section = config.section("aws")
        assert isinstance(section, AwsConfig)
        return [str(each) for each in DnsChecks(section, AwsCli(DeployedCluster.of(section))).run()]

    return run


@pytest.mark.parametrize(
    ("keys", "zones", "label", "remedy"),
    [
        ("", "ZPRIVATE", "MISSING", None),
        ("", "ZPARENT ZTWIN", "MISSING", None),
        ("", "ZPARENT ZCHILD", "warning", 'hosted_zone_id = "ZPARENT"'),
        ("", "ZPARENT ZPRIVATE", "warning", 'private_hosted_zone_id = "ZPRIVATE"'),
        ('hosted_zone_id = "ZGONE"', "ZPARENT", "MISSING", None),
        ('hosted_zone_id = "ZOTHER"', "ZOTHER", "warning", None),
        ('hosted_zone_id = "ZCHILD"', "ZPARENT ZCHILD", "warning", None),
        ('private_hosted_zone_id = "ZPARENT"', "ZPARENT", "MISSING", None),
    ],
)
def test_a_zone_that_cannot_work_is_reported(
    keys: str, zones: str, label: str, remedy: str | None, check: Check
) -> None:
    problem, *_ = (each for each in check(f"{CERTIFICATE}\n{keys}", zones) if not each.startswith("ok"))
    assert problem.startswith(label)
    if remedy:
        assert problem.endswith(remedy)
        assert all(each.startswith("ok") for each in check(f"{CERTIFICATE}\n{remedy}", zones))


def test_a_private_zone_cannot_validate(check: Check) -> None:
    assert "is private, so ACM cannot validate" in check('hosted_zone_id = "ZPRIVATE"', "ZPRIVATE")[0]
    for remedy in ('private_hosted_zone_id = "ZPRIVATE"', f'hosted_zone_id = "ZPRIVATE"\n{CERTIFICATE}'):
        assert all(each.startswith("ok") for each in check(remedy, "ZPARENT ZPRIVATE"))


def test_the_ids_that_avoid_the_search_are_printed(check: Check) -> None:
    delegation = {"ResourceRecordSets": [{"Name": "eu.example.com.", "Type": "NS"}]}
    keys = f'{CERTIFICATE}\nadditional_domains = ["*.example.org"]'
    first, second = check(
        keys, "ZPARENT ZCHILD ZOTHER", {"aws route53 list-resource-record-sets": delegation}
    )
    assert first.startswith("ok")
    assert first.endswith('set hosted_zone_id = "ZCHILD"')
    setting = second.partition(", set ")[2]
    assert setting == 'additional_hosted_zone_ids."*.example.org" = "ZOTHER"'
    assert check(f"{keys}\n{setting}", "ZPARENT ZOTHER")[1] == "ok       DNS zone ZOTHER for *.example.org"


@pytest.mark.parametrize(
    ("name", "type_", "tags", "is_shared"),
    [
        (f"*.{HOST}", "AMAZON_ISSUED", {}, True),
        (HOST, "AMAZON_ISSUED", OWN_TAGS, False),
        (HOST, "IMPORTED", {}, False),
        ("*.eu.example.com", "AMAZON_ISSUED", {}, False),
    ],
)
def test_certificates_that_need_the_record_are_named(
    name: str, type_: str, tags: Any, *, is_shared: bool, check: Check
) -> None:
    summary = {"CertificateArn": "arn:other", "DomainName": "example.net", "Type": type_}
    answers = {
        "aws acm list-certificates": {
            "CertificateSummaryList": [summary | {"SubjectAlternativeNameSummaries": ["example.net", name]}]
        },
        "aws acm list-tags-for-certificate": tags,
    }
    assert (
        "also renew example.net (arn:other)"
        in check(f'region = "us-east-1"\n{OWN_ROLES}', answers=answers)[-1]
    ) == is_shared


def test_a_denied_lookup_is_a_warning_and_stops_no_other_check(check: Check) -> None:
    zones, certificates = check(
        OWN_ROLES, answers={"fail": {"aws route53 list-hosted-zones": "AccessDenied"}}
    )
    assert zones.startswith("warning  DNS zones: not checked")
    assert certificates.startswith(
        "ok       validation records that no other certificate in us-west-2 or us-east-1"
    )


def test_only_route_53_uses_the_role_of_the_zone(check: Check, tmp_path: Path) -> None:
    credentials = {"Credentials": {"AccessKeyId": "CENTRAL", "SecretAccessKey": "a", "SessionToken": "b"}}
    check(
        'hosted_zone_role_arn = "arn:aws:iam::210987654321:role/dns"',
        answers={"aws sts assume-role": credentials},
    )
    assumed = {each["command"] for each in cloud_cli.read_calls(tmp_path) if each["aws_key"] == "CENTRAL"}
    assert assumed == {"aws route53 list-hosted-zones"}


@pytest.mark.parametrize(
    ("owner", "tags", "label"),
    [
        ({"OwningAccount": "123456789012"}, {}, "warning"),
        ({"OwningService": "servicediscovery.amazonaws.com"}, {}, "warning"),
        ({"OwningService": "servicediscovery.amazonaws.com"}, OWN_TAGS, "ok"),
    ],
)
def test_another_zone_with_the_name_of_the_nodes_zone_is_reported(
    owner: Any, tags: Any, label: str, check: Check
) -> None:
    answers = {
        "aws route53 list-hosted-zones-by-vpc": {
            "HostedZoneSummaries": [{"Name": "shop.internal.", "Owner": owner}]
        },
        "aws servicediscovery list-namespaces": {
            "Namespaces": [{"Arn": "arn:namespace", "Name": "shop.internal"}]
        },
        "aws servicediscovery list-tags-for-resource": tags,
    }
    [result] = check(VPC, answers=answers)
    assert result.startswith(f"{label:9}private DNS zone shop.internal")
