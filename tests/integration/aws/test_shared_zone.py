"""Clusters and other teams share Route 53 zones, with the real provider.

Terraform applies only the part of each stack that its host names need, which includes the load balancer.
"""

import json
import os
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from uuid import uuid4

import boto3
import pytest
from emulators import run_emulator
from pipeline_policies import find_denied_requests, print_policies, read_requests
from previous_release import NO_HISTORY, extract_release, has_release
from real_terraform import TIMEOUT_SECONDS, find_mirror, terraform, write_for_emulator
from synthesis import synthesized_directories, synthesized_stacks

from aether_infra.review.changes import review_change

pytestmark = pytest.mark.timeout(1800)
EMULATOR = Path(__file__).parents[2] / "fakes/fake_aws/emulator.py"
REGION = "us-west-2"
DNS_ROLE = "arn:aws:iam::210987654321:role/dns"
TARGETED = ("aws_route53_record", "aws_lb_listener", "aws_lb_listener_certificate")
CONFIG = """
cluster.name = "{name}"
[cloud]
image = "123456789012.dkr.ecr.us-west-2.amazonaws.com/node:1.0.0-alpha"
domain = "{domain}"
protect = false
[cloud.aws]
availability_zones = 2
nat = "single"
access_logs = false
flow_logs = false
"""


class Account:
    """An account with the zone example.com."""

    def __init__(self, url: str, mirror: str, directory: Path) -> None:
        self.url = url
        self.mirror = mirror
        self.directory = directory
        self.session = boto3.Session("test", "test", region_name=REGION)
        self.route53 = self.session.client("route53", endpoint_url=url)

    def move_dns_to_another_account(self) -> None:
        sts = self.session.client("sts", endpoint_url=self.url)
        keys = sts.assume_role(RoleArn=DNS_ROLE, RoleSessionName="test")["Credentials"]
        session = boto3.Session(keys["AccessKeyId"], keys["SecretAccessKey"], keys["SessionToken"], REGION)
        self.route53 = session.client("route53", endpoint_url=self.url)

    def add_zone(self, name: str, *, private: bool = False) -> str:
        settings: dict[str, Any] = {"HostedZoneConfig": {"PrivateZone": private}}
        if private:
            [vpc, *_] = self.session.client("ec2", endpoint_url=self.url).describe_vpcs()["Vpcs"]
            settings["VPC"] = {"VPCRegion": REGION, "VPCId": vpc["VpcId"]}
        created = self.route53.create_hosted_zone(Name=name, CallerReference=str(uuid4()), **settings)
        return str(created["HostedZone"]["Id"]).rpartition("/")[2]

    def add_certificate(self, zone: str, name: str) -> str:
        """Validate another team's certificate for CloudFront, and return the name of its record."""
        acm = self.session.client("acm", endpoint_url=self.url, region_name="us-east-1")
        arn = acm.request_certificate(DomainName=name, ValidationMethod="DNS")["CertificateArn"]
        pending = acm.describe_certificate(CertificateArn=arn)["Certificate"]
        assert pending["Status"] == "PENDING_VALIDATION"
        record = pending["DomainValidationOptions"][0]["ResourceRecord"]
        added = {
            "Name": record["Name"],
            "Type": "CNAME",
            "TTL": 60,
            "ResourceRecords": [{"Value": record["Value"]}],
        }
        changes = [{"Action": "CREATE", "ResourceRecordSet": added}]
        self.route53.change_resource_record_sets(HostedZoneId=zone, ChangeBatch={"Changes": changes})
        assert acm.describe_certificate(CertificateArn=arn)["Certificate"]["Status"] == "ISSUED"
        return str(record["Name"])

    def list_names(self, zone: str, type_: str) -> set[str]:
        records = self.route53.list_resource_record_sets(HostedZoneId=zone)["ResourceRecordSets"]
        return {each["Name"].replace("\\052", "*") for each in records if each["Type"] == type_}

    def run(self, name: str, stack: str | Path, *command: str) -> str:
        """Run Terraform on a configuration or a synthesized stack, and return the output in one line."""
        directory = self.directory / name
        directory.mkdir(exist_ok=True)
        source = stack if isinstance(stack, Path) else synthesized_directories(stack)["aws"]
        write_for_emulator(source, directory, url=self.url, mirror=self.mirror)
        if (directory / "assets").exists():  # The running provider resolves paths in a directory of its own.
            shutil.copytree(directory / "assets", self.directory / "stack/assets", dirs_exist_ok=True)
        if not (directory / ".terraform").exists():
            terraform(directory, "init", "-input=false", f"-plugin-dir={self.mirror}")
        document = json.loads((directory / "main.tf.json").read_bytes())
        # `-target` would skip the checks.
        document = keep_needed(document, TARGETED)
        (directory / "main.tf.json").write_text(json.dumps(document, indent=2), "utf-8")
        output = terraform(directory, *command, "-input=false", "-parallelism=64", AWS_ENDPOINT_URL=self.url)
        return " ".join(output.split())

    def apply(self, name: str, stack: str | Path) -> str:
        return self.run(name, stack, "apply", "-auto-approve")

    def read_ids(self, name: str) -> dict[str, str]:
        resources = json.loads((self.directory / name / "terraform.tfstate").read_bytes())["resources"]
        managed = (each for each in resources if each["mode"] == "managed")
        return {
            f"{each['type']}.{each['name']}": each["instances"][0]["attributes"]["id"] for each in managed
        }

    def run_cli(self, name: str, config: str, *arguments: str) -> str:
        """Run `aether-infra` on a cluster's state."""
        project = self.directory / f"{name}-project"
        project.mkdir(exist_ok=True)
        (project / "aether.toml").write_text(config, "utf-8")
        if (state := self.directory / name / "terraform.tfstate").exists():
            state.rename(project / f"terraform.{name}-aws.tfstate")
        environment = os.environ | {
            "AWS_ENDPOINT_URL": self.url,
            "AWS_EC2_METADATA_DISABLED": "true",
            "HTTP_PROXY": self.url,  # The provider reads the tags of a bucket from <account>.<endpoint>.
            "TF_CLI_ARGS_init": f"-plugin-dir={self.mirror}",
        }
        stack = project / "cdktf.out/stacks/aws"
        stack.mkdir(parents=True, exist_ok=True)
        [package] = Path(self.mirror).glob("*/hashicorp/aws/*")
        provider = {"aws": {"source": "hashicorp/aws", "version": package.name}}
        (stack / "override.tf.json").write_text(
            json.dumps({"terraform": {"required_providers": provider}}), "utf-8"
        )
        command = [sys.executable, "-m", "aether_infra.cli", *arguments]
        done = subprocess.run(
            command,
            cwd=project,
            env=environment,
            capture_output=True,
            text=True,
            check=False,
            timeout=TIMEOUT_SECONDS,
        )
        assert done.returncode == 0 or arguments[0] == "doctor", done.stdout + done.stderr
        return done.stdout + done.stderr


def keep_needed(document: dict[str, Any], types: tuple[str, ...]) -> dict[str, Any]:
    """Reduce a stack to the resources of some types, the checks of its domain, and all that they refer to."""
    blocks: dict[str, tuple[str, ...]] = {f"local.{name}": ("locals", name) for name in document["locals"]}
    for kind, prefix in (("resource", ""), ("data", "data.")):
        blocks |= {
            f"{prefix}{t}.{name}": (kind, t, name) for t, named in document[kind].items() for name in named
        }
    checks = {name: each for name, each in document.get("check", {}).items() if name.startswith("domain_")}
    kept = {name: document[name] for name in ("terraform", "provider")}
    for kind in ("moved", "removed"):
        if found := [each for each in document.get(kind, ()) if "validation-record" in each["from"]]:
            kept[kind] = found
    kept |= {"check": checks} if checks else {}
    pending = [
        address for address in blocks if address.partition(".")[0] in types or "validation-zone" in address
    ]
    while pending:
        if path := blocks.pop(pending.pop(), None):
            source, target = document, kept
            for key in path[:-1]:
                source, target = source[key], target.setdefault(key, {})
            target[path[-1]] = source[path[-1]]
            text = json.dumps(source[path[-1]])
            pending += [address for address in blocks if address in text]
    return kept


@pytest.fixture
def account(
    cli: str | None, connect: Callable[[str], str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Account]:
    """Without `cli`, Terraform starts the provider itself, because the running one has only one configuration."""
    if not shutil.which("aws"):
        pytest.skip("needs the AWS CLI")
    # The provider runs apart from the commands, so it cannot read their environment.
    (tmp_path / ".aws").mkdir()
    credentials = "[default]\naws_access_key_id = test\naws_secret_access_key = test\n"
    (tmp_path / ".aws/credentials").write_text(credentials, "utf-8")
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("MOTO_IAM_LOAD_MANAGED_POLICIES", "true")
    with run_emulator(EMULATOR, tmp_path / "emulator.log") as url:
        yield Account(url, connect(url) if cli else find_mirror("hashicorp/aws"), tmp_path)


@pytest.mark.parametrize("cli", ["newest"])
def test_destroying_a_cluster_keeps_the_records_of_its_neighbors(account: Account) -> None:
    zone = account.add_zone("example.com")
    wildcard = account.add_certificate(zone, "*.example.com")
    blog = (
        CONFIG.format(name="blog", domain="blog.example.com") + 'additional_domains = ["*.blog.example.com"]'
    )
    account.apply("blog", blog)
    needed = account.list_names(zone, "CNAME")
    assert wildcard in needed
    assert len(needed) == 2
    shop = CONFIG.format(name="shop", domain="example.com")
    [zone_setting] = re.findall(
        r'hosted_zone_id = "\w+"', account.run_cli("shop", shop, "doctor", "--account")
    )
    log = account.directory / "emulator.log"
    seen = len(read_requests(log))
    account.apply("shop", shop)

    account.run("shop", shop, "destroy", "-auto-approve", "-refresh=false")
    policies = print_policies(shop + zone_setting, "deploy", "domain")
    assert find_denied_requests(policies, read_requests(log)[seen:]) == set()
    assert account.list_names(zone, "CNAME") == needed
    assert account.list_names(zone, "A") == {"blog.example.com.", "*.blog.example.com."}
    assert "Check block" not in account.run("blog", blog, "plan", "-detailed-exitcode")


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest", "opentofu", "oldest"])
def test_a_stack_of_0_12_keeps_its_certificate_records_and_load_balancer(
    account: Account, tmp_path: Path
) -> None:
    if not has_release("0.12.0"):
        pytest.skip(NO_HISTORY)
    config = CONFIG.format(name="shop", domain="shop.eu.example.com")
    (tmp_path / "aether.toml").write_text(config, "utf-8")
    extract_release("0.12.0", tmp_path, "constructs")
    environment = os.environ | {"PYTHONPATH": str(tmp_path / "constructs")}
    command = [sys.executable, "-m", "aether_infra.cli", "synth"]
    subprocess.run(command, cwd=tmp_path, env=environment, check=True, timeout=TIMEOUT_SECONDS)
    released = tmp_path / "cdktf.out/stacks/aws"
    assert "domain_record_zone" not in (released / "cdk.tf.json").read_text("utf-8")
    zone = account.add_zone("example.com")
    account.apply("shop", released)
    ids = account.read_ids("shop")
    assert {"aws_acm_certificate", "aws_lb", "aws_route53_record"} <= {each.partition(".")[0] for each in ids}
    [validation] = account.list_names(zone, "CNAME")

    assert "0 changed, 0 destroyed" in account.apply("shop", config)
    upgraded = account.read_ids("shop")
    [(forgotten, _)] = ids.items() - upgraded.items()
    assert "validation-record" in forgotten

    undelegated = account.add_zone("eu.example.com")  # 0.12.0 would move the records there.
    output = account.apply("shop", config)
    assert "0 added, 0 changed, 0 destroyed" in output
    assert f"shop.eu.example.com is in {zone}, and the search finds {undelegated}" in output
    assert account.read_ids("shop") == upgraded
    assert "Check block" not in account.run(
        "shop", f'{config}hosted_zone_id = "{zone}"', "plan", "-detailed-exitcode"
    )
    account.run("shop", config, "destroy", "-auto-approve")
    assert account.list_names(zone, "CNAME") == {validation}


@pytest.mark.weekly
@pytest.mark.parametrize("cli", [None])
def test_an_internal_service_gets_names_in_the_zones_of_another_account(account: Account) -> None:
    account.move_dns_to_another_account()
    public, other = account.add_zone("example.com"), account.add_zone("example.org")
    private = account.add_zone("corp.example.com", private=True)
    config = CONFIG.format(name="shop", domain="shop.corp.example.com")
    config += f'allowed_cidrs = ["10.0.0.0/8"]\nhosted_zone_role_arn = "{DNS_ROLE}"\n'
    assert "must still be a public zone" in account.run(
        "shop", f'{config}hosted_zone_id = "{private}"', "plan"
    )
    assert f"is in the private zone {private}" in account.apply("shop", config)
    assert "Check block" not in account.run(
        "shop", f'{config}hosted_zone_id = "{public}"', "plan", "-detailed-exitcode"
    )

    config += f'private_hosted_zone_id = "{private}"\n'
    with pytest.raises(AssertionError, match=r"does\s+not\s+contain\s+\S+example.org"):
        account.apply("shop", f'{config}additional_domains = ["*.example.org"]')
    config += f'additional_hosted_zone_ids."*.example.org" = "{other}"\n'
    assert "Check block" not in account.apply("shop", f'{config}additional_domains = ["*.example.org"]')
    assert account.list_names(public, "A") == account.list_names(private, "A") == {"shop.corp.example.com."}
    assert account.list_names(other, "A") == {"*.example.org."}

    # The certificate of the new name takes over the wildcard's record.
    validation = account.list_names(other, "CNAME")
    config += f'additional_hosted_zone_ids."example.org" = "{other}"\n'
    config += 'additional_domains = ["example.org", "*.example.org"]'
    assert " 0 destroyed" in account.apply("shop", config)
    assert account.list_names(other, "CNAME") == validation
    account.run("shop", config, "plan", "-detailed-exitcode")


@pytest.mark.weekly
@pytest.mark.parametrize("cli", ["newest"])
def test_terraform_keeps_the_validation_record_of_a_former_name(account: Account) -> None:
    zone = account.add_zone("example.com")
    for domain in ("example.com", "shop.example.com"):
        account.apply("shop", CONFIG.format(name="shop", domain=domain))
    assert len(account.list_names(zone, "CNAME")) == 2
    assert account.list_names(zone, "A") == {"shop.example.com."}


def with_dns_role(domain: str) -> str:
    """A configuration whose validation record is a resource."""
    return CONFIG.format(name="shop", domain=domain) + f'hosted_zone_role_arn = "{DNS_ROLE}"\n'


@pytest.mark.weekly
@pytest.mark.parametrize("cli", [None])
def test_the_cli_keeps_the_validation_records_in_another_account(account: Account) -> None:
    account.move_dns_to_another_account()
    zone = account.add_zone("example.com")
    wildcard = account.add_certificate(zone, "*.example.com")
    report = account.run_cli("shop", with_dns_role("example.com"), "doctor", "--account")
    assert "the cluster's records also renew *.example.com" in report
    for domain in ("example.com", "shop.example.com"):
        output = account.run_cli("shop", with_dns_role(domain), "deploy", "--yes")
    assert "warning: Terraform deletes a validation record" in output
    assert "The plan has changed" not in output
    assert account.list_names(zone, "A") == {"shop.example.com."}
    needed = account.list_names(zone, "CNAME")
    assert wildcard in needed
    output = account.run_cli("shop", with_dns_role(domain), "destroy", "--confirm", "shop")
    assert "kept the DNS record" in output
    assert account.list_names(zone, "CNAME") == needed


@pytest.mark.weekly
@pytest.mark.parametrize("cli", [None])
def test_the_command_in_the_warning_keeps_the_record_from_terraform(account: Account) -> None:
    account.move_dns_to_another_account()
    zone = account.add_zone("example.com")
    wildcard = account.add_certificate(zone, "*.example.com")
    old, new = map(with_dns_role, ("example.com", "shop.example.com"))
    account.apply("shop", old)
    findings = review_change(synthesized_stacks(old), synthesized_stacks(new))["aws"].findings
    [warning] = [each.message for each in findings if each.effect == "shared"]
    [command] = re.findall("run (terraform .*) in the stack's directory", warning)
    subprocess.run(shlex.split(command), cwd=account.directory / "shop", check=True, timeout=TIMEOUT_SECONDS)
    account.apply("shop", new)
    assert wildcard in account.list_names(zone, "CNAME")
    assert account.list_names(zone, "A") == {"shop.example.com."}
