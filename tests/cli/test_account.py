"""`aether-infra doctor --account` on new accounts, with fake cloud CLIs."""

import json
import os
import re
import tomllib
from pathlib import Path
from typing import Any

import cloud_cli
import pytest
from deployed_cluster import VNET

from aether_infra.cli.doctor import check_account, check_config, check_node
from aether_infra.cli.init import STAGING_DATABASE
from aether_infra.cli.main import run
from aether_infra.cli.options import load_preflight
from aether_infra.clouds import load_config, load_config_text

QUOTA = "aws service-quotas get-service-quota"
ANSWERS: dict[str, Any] = {
    "aws sts get-caller-identity": {"Arn": "arn:aws:iam::123456789012:user/ann"},
    "aws route53 list-hosted-zones": {
        "HostedZones": [
            {"Id": "/hostedzone/Z1", "Name": "example.com.", "Config": {"PrivateZone": False}},
            {"Id": "/hostedzone/Z2", "Name": "myexample.com.", "Config": {"PrivateZone": True}},
        ]
    },
    "aws ec2 describe-route-tables": {"RouteTables": []},
    "aws ec2 describe-vpc-endpoints": {"VpcEndpoints": []},
    "aws acm list-certificates": {"CertificateSummaryList": []},
    "aws rds describe-orderable-db-instance-options": {
        "OrderableDBInstanceOptions": [{"EngineVersion": "17.6", "StorageType": "gp3"}]
    },
    "aws iam list-roles": {"Roles": []},
    "aws ec2 describe-instance-types": {
        "InstanceTypes": [
            {"InstanceType": name, "VCpuInfo": {"DefaultVCpus": 2}, "FreeTierEligible": False}
            for name in ("m6i.large", "m7g.large", "m7i.large", "t3.medium", "t4g.medium")
        ]
    },
    "aws eks describe-cluster-versions": {
        "clusterVersions": [
            {"clusterVersion": "1.34", "versionStatus": "EXTENDED_SUPPORT"},
            {"clusterVersion": "1.35", "versionStatus": "STANDARD_SUPPORT"},
        ]
    },
    "kubectl config view": {
        "contexts": [{"name": "prod"}],
        "clusters": [{"cluster": {"server": "https://prod"}}],
    },
    f"{QUOTA} L-3032A538": {"Quota": {"Value": 6.0}},
    f"{QUOTA} L-1216C47A": {"Quota": {"Value": 5.0}},
    f"{QUOTA} L-0263D0A3": {"Quota": {"Value": 5.0}},
    "az feature show EncryptionAtHost": {"properties": {"state": "NotRegistered"}},
    "az vm list-skus": [
        {
            "name": "Standard_D4s_v5",
            "family": "standardDSv5Family",
            "capabilities": [{"name": "vCPUs", "value": "4"}],
        }
    ],
    "az vm list-usage": [
        {"name": {"value": "cores"}, "localName": "Total Regional vCPUs", "limit": "100"},
        {"name": {"value": "standardDSv5Family"}, "localName": "Standard DSv5 Family vCPUs", "limit": "0"},
        {"name": {"value": "standardNCFamily"}, "localName": "Standard NC Family vCPUs", "limit": "0"},
    ],
    "doctl vpcs list": [{"region": "ams3"}],
    "doctl account get": {"droplet_limit": 3},
    "doctl compute domain list": [{"name": "example.com"}],
    "gcloud services list": [
        {"config": {"name": f"{name}.googleapis.com"}} for name in ("compute", "serviceusage")
    ],
    "gcloud compute regions describe us-central1": {
        "quotas": [{"metric": "CPUS", "limit": 16.0}, {"metric": "SSD_TOTAL_GB", "limit": 250.0}]
    },
    "gcloud compute project-info describe": {"quotas": [{"metric": "SECURITY_POLICIES", "limit": 0.0}]},
    "gcloud billing projects describe shop-prod": {"billingEnabled": False},
    "gcloud billing projects describe my-project": {"billingEnabled": True},
    "kubectl get storageclasses": {"items": [{"metadata": {"name": "fast"}}]},
    "kubectl get apiservices": {"items": [{"metadata": {"name": "v1.apps"}}]},
    "oci iam region-subscription list": {"data": [{"region-name": "eu-frankfurt-1"}]},
    "oci limits value list standard-e5-core-count": {"data": [{"value": 2}] * 3},
}
AZURE = '[cloud.azure]\nsubscription_id = "00000000-0000-0000-0000-000000000001"\n'
ORACLE = '[cloud.oracle]\ncompartment_id = "ocid1.compartment.oc1..a"\ntenancy_id = "ocid1.tenancy.oc1..a"\n'
CASES = {
    'cloud.domain = "shop.eu.example.com"\n[cloud.aws]\nmax_nodes = 3': [],
    'cloud.domain = "myexample.com"\n[cloud.aws]\nmax_nodes = 10': [
        "MISSING  public DNS zone for myexample.com",
        "warning  private DNS zones for myexample.com",
        "warning  quota of 6 Fargate vCPUs",
    ],
    "[cloud.aws.database]\nversion = 30": ["MISSING  PostgreSQL 30 on db.t4g.medium"],
    '[cloud.aws]\ncompute = "ec2"\nkms_key_arn = "arn:aws:kms:us-west-2:123456789012:key/a"': [
        "MISSING  service-linked role of Auto Scaling",
        "MISSING  quota of 5 on-demand vCPUs",
    ],
    f'{AZURE}vm_size = "Standard_D4s_v5"\nsystem_vm_size = "Standard_D4s_v5"\nhost_encryption = true': [
        "MISSING  encryption at host",
        "MISSING  quota of 0 Standard DSv5 Family vCPUs",
    ],
    f'{AZURE}compute = "vm"\nvm_size = "Standard_D4s_v4"': ["MISSING  Standard_D4s_v4 in westus2"],
    'cloud.domain = "example.com"\n[cloud.digitalocean]\nregion = "nyc3"': [
        "MISSING  quota of 3 droplets",
        "warning  default VPC in nyc3",
    ],
    '[cloud.gcp]\nproject = "shop-prod"': [
        "MISSING  cloudresourcemanager.googleapis.com",
        "warning  quota of 16 CPUS",
        "MISSING  quota of 250 SSD_TOTAL_GB",
        "MISSING  billing for shop-prod",
    ],
    '[cloud.gcp]\nproject = "shop-prod"\ncompute = "vm"\nmax_nodes = 3': [
        "MISSING  cloudresourcemanager.googleapis.com",
        "MISSING  billing for shop-prod",
    ],
    '[cloud.aws]\ncompute = "eks"\nkubernetes_version = "1.34"\nextended_support = false': [
        "MISSING  quota of 5 on-demand vCPUs",
        "warning  Kubernetes 1.34",
    ],
    "[cloud.kubernetes]\nmax_nodes = 10": ["MISSING  storage class", "warning  metrics server"],
    'kubernetes.storage_class = "fast"\n[cloud.kubernetes]\nmax_nodes = 3': [],
    ORACLE: ["MISSING  quota of 6 OCPUs (standard-e5-core-count)"],
    f'{ORACLE}region = "us-ashburn-1"': ["MISSING  region us-ashburn-1"],
    f'{ORACLE}shape = "VM.Standard.E4.Flex"': ["warning  OCPU limits"],  # the CLI fails
}


@pytest.fixture(autouse=True)
def bin_directory(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    cloud_cli.install(tmp_path / "bin", ANSWERS)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}")
    return tmp_path / "bin"


def problems(config: Any) -> list[str]:
    [section] = config.sections.values()
    return [str(each) for each in check_account(load_preflight(section)) if each.fix]


@pytest.mark.emulated
@pytest.mark.parametrize("text", CASES)
def test_account_problems_are_reported(text: str) -> None:
    assert [each.partition(": ")[0] for each in problems(load_config_text(text))] == CASES[text]


def describe_account(example: str, synthesize: Any) -> str:
    """The results for an example, from its shared synthesis."""
    path = Path(__file__).parents[2] / f"apps/examples/{example}.toml"
    [section] = load_config(path).sections.values()
    preflight = load_preflight(section)
    preflight.stack = synthesize(path)[section.cloud]
    return "\n".join(map(str, preflight.check_account()))


@pytest.mark.further
@pytest.mark.parametrize(
    ("example", "quota", "needed"),
    [
        ("aws-manager", "vCPUs", "6.25"),
        ("aws-eks", "vCPUs", "10"),
        ("azure", "Family vCPUs", "20"),  # 3 Aether and 2 system nodes with 4 vCPUs
        ("gcp", "SSD_TOTAL_GB", "310"),  # 5 boot disks of 50 GiB, and 3 data volumes of 20 GiB
    ],
)
def test_quotas_count_the_manager_the_system_pool_and_the_disks(
    example: str, quota: str, needed: str, synthesize: Any
) -> None:
    results = describe_account(example, synthesize)
    assert re.findall(rf"{quota}: the cluster needs at least ([\d.]+),", results) == [needed]


@pytest.mark.further
@pytest.mark.parametrize(
    ("options", "server", "result"),
    [("dopt-1", "10.4.7.7", "warning"), ("dopt-1", "10.4.0.2", "ok"), ("default", "", "ok")],
)
def test_custom_dns_servers_get_a_warning(
    options: str, server: str, result: str, bin_directory: Path, synthesize: Any
) -> None:
    settings = [{"Key": "domain-name-servers", "Values": [{"Value": server}]}]
    answers = ANSWERS | {
        "aws ec2 describe-vpcs": {"Vpcs": [{"DhcpOptionsId": options, "CidrBlock": "10.4.0.0/16"}]},
        "aws ec2 describe-dhcp-options": {"DhcpOptions": [{"DhcpConfigurations": settings}]},
    }
    (bin_directory / "answers.json").write_text(json.dumps(answers), "utf-8")
    assert re.findall(r"(\w+) +DNS servers", describe_account("aws-existing-vpc", synthesize)) == [result]


@pytest.mark.further
@pytest.mark.parametrize(
    ("server", "settings", "is_blocked"),
    [
        ("10.200.0.10", "", True),
        ("10.4.7.7", "", False),
        ("10.200.0.10", 'egress_cidrs = ["10.200.0.0/24"]', False),
        ("10.4.7.7", '[cloud.manager]\nenabled = true\nimage = "manager:1"', True),
    ],
)
def test_doctor_names_the_dns_servers_that_need_a_rule(
    server: str, settings: str, bin_directory: Path, *, is_blocked: bool
) -> None:
    """No quota and no private zone can be read, which must not end the checks."""
    values = [{"Key": "domain-name-servers", "Values": [{"Value": "AmazonProvidedDNS"}, {"Value": server}]}]
    answers = {command: answer for command, answer in ANSWERS.items() if not command.startswith(QUOTA)} | {
        "aws ec2 describe-vpcs": {"Vpcs": [{"DhcpOptionsId": "dopt-1", "CidrBlock": "10.4.0.0/16"}]},
        "aws ec2 describe-dhcp-options": {"DhcpOptions": [{"DhcpConfigurations": values}]},
    }
    (bin_directory / "answers.json").write_text(json.dumps(answers), "utf-8")

    def check(remedy: str) -> dict[str, str]:
        network = 'vpc_id = "vpc-00000001"\nprivate_subnet_ids = ["subnet-00000001", "subnet-00000002"]'
        config = load_config_text(f"[cloud.aws]\n{network}\nallowed_cidrs = []\n{remedy}\n{settings}")
        return {each.name: each.fix for each in check_account(load_preflight(config.section("aws")))}

    fixes = check("")
    assert fixes["quota of Fargate vCPUs"].startswith("not checked")
    assert "subnet-00000001" in fixes["egress of private_subnet_ids"]
    remedy = fixes["egress for DNS queries"].partition("Set cloud.aws.")[2]
    assert remedy == (f'dns_servers = ["{server}"]' if is_blocked else "")
    assert not is_blocked or not check(remedy)["egress for DNS queries"]


@pytest.mark.further
@pytest.mark.parametrize(
    ("settings", "lookup", "next_check"),
    [
        ('[cloud.gcp]\nproject = "shop-prod"', "gcloud compute regions describe", "billing for shop-prod"),
        ('[cloud.digitalocean]\nregion = "nyc3"', "doctl account get", "default VPC in nyc3"),
        (f'{ORACLE}kubernetes_version = "v1.35.2"', "oci limits value list", "OKE versions"),
    ],
    ids=["gcp", "digitalocean", "oracle"],
)
def test_an_unreadable_quota_skips_no_other_check(
    settings: str, lookup: str, next_check: str, bin_directory: Path
) -> None:
    answers = {command: answer for command, answer in ANSWERS.items() if not command.startswith(lookup)}
    (bin_directory / "answers.json").write_text(json.dumps(answers), "utf-8")
    [section] = load_config_text(settings).sections.values()
    results = list(check_account(load_preflight(section)))
    failed = next(index for index, each in enumerate(results) if each.fix.startswith("not checked"))
    assert results[failed + 1].name == next_check


def gcp_routers(*subnets: str) -> dict[str, Any]:
    nat = {
        "sourceSubnetworkIpRangesToNat": "LIST_OF_SUBNETWORKS",
        "subnetworks": [{"name": each} for each in subnets],
    }
    return {"gcloud compute routers list": [{"network": "networks/shared", "nats": [nat]}]}


def oracle_routes(gateway: str) -> dict[str, Any]:
    rule = {
        "destination": "0.0.0.0/0",
        "destination-type": "CIDR_BLOCK",
        "network-entity-id": f"ocid1.{gateway}.oc1..a",
    }
    return {"oci network route-table get": {"data": {"route-rules": [rule]}}}


SUBNETS = {
    "gcloud compute networks subnets describe nodes": {
        "network": "networks/shared",
        "selfLink": "subnetworks/nodes",
    },
    "oci network subnet get": {"data": {"route-table-id": "ocid1.routetable.oc1..a"}},
}
EGRESS = {
    "gcp": (
        (
            '[cloud.gcp]\nproject = "shop-prod"\nnetwork = "projects/host-project/global/networks/shared"\n'
            'subnetwork = "nodes"'
        ),
        gcp_routers("subnetworks/other"),
        gcp_routers("subnetworks/other", "subnetworks/nodes"),
    ),
    "azure": (
        f'{AZURE}subnet_id = "{VNET}/subnets/nodes"',
        {"az network vnet subnet show": {"natGateway": None, "name": "nodes"}},
        {"az network vnet subnet show": {"natGateway": {"id": "nat"}, "name": "nodes"}},
    ),
    "oracle": (
        (
            f'{ORACLE}vcn_id = "ocid1.vcn.oc1..a"\nnode_subnet_id = "ocid1.subnet.oc1..a"\n'
            'load_balancer_subnet_id = "ocid1.subnet.oc1..b"'
        ),
        oracle_routes("internetgateway"),
        oracle_routes("natgateway"),
    ),
}
"""By cloud: a table with an existing subnet, and the responses before and after the remedy."""


@pytest.mark.further
@pytest.mark.parametrize("cloud", EGRESS)
def test_an_existing_subnet_needs_egress(cloud: str, bin_directory: Path) -> None:
    table, *steps = EGRESS[cloud]
    preflight = load_preflight(load_config_text(f'{table}\ncompute = "vm"').section(cloud))
    results = []
    for step in steps:
        (bin_directory / "answers.json").write_text(json.dumps(ANSWERS | SUBNETS | dict(step)), "utf-8")
        results += re.findall(r"(\w+) +egress of", "\n".join(map(str, preflight.check_account())))
    assert results == ["warning", "ok"]


@pytest.mark.further
@pytest.mark.parametrize("compute", ["gke", "vm"])
def test_only_a_range_of_clients_needs_cloud_armor(compute: str, synthesize: Any) -> None:
    def check(text: str) -> list[str]:
        preflight = load_preflight(load_config_text(text).section("gcp"))
        preflight.stack = synthesize(text)["gcp"]
        return [str(each) for each in preflight.check_account() if "SECURITY" in each.name]

    text = '[cloud.gcp]\nproject = "my-project"\n' + ('compute = "vm"\n' if compute == "vm" else "")
    domain = '[cloud]\ndomain = "shop.acme.io"\n'
    [problem] = check(f'{text}allowed_cidrs = ["198.51.100.0/24"]\n{domain}')
    assert re.fullmatch(
        "MISSING  quota of 0 SECURITY_POLICIES: .*allowed_cidrs.* or remove that key", problem
    )
    assert check(text + domain) == check(text) == []


def test_the_free_plan_has_the_database_of_staging(bin_directory: Path) -> None:
    answers = ANSWERS | {"aws freetier get-account-plan-state": {"accountPlanType": "FREE"}}
    (bin_directory / "answers.json").write_text(json.dumps(answers), "utf-8")
    [problem] = problems(load_config_text("[cloud.aws.database]"))
    settings = "\n".join(re.findall(r"\w+ = [^, ]+", problem))
    assert tomllib.loads(settings) == STAGING_DATABASE
    assert problems(load_config_text(f"[cloud.aws.database]\n{settings}")) == []


def test_the_free_plan_cannot_launch_the_default_instances(bin_directory: Path, synthesize: Any) -> None:
    answers = ANSWERS | {"aws freetier get-account-plan-state": {"accountPlanType": "FREE"}}
    (bin_directory / "answers.json").write_text(json.dumps(answers), "utf-8")
    assert "MISSING  instance type " in describe_account("aws-eks", synthesize)


@pytest.mark.parametrize(
    ("text", "for_terraform", "cli", "for_cli"),
    [
        (AZURE, "ARM_CLIENT_ID", "kubelogin", "AAD_LOGIN_METHOD"),
        (ORACLE, "OCI_USER_OCID", "oci", "OCI_CLI_USER"),
        ("[cloud.digitalocean]", "DIGITALOCEAN_TOKEN", "doctl", "DIGITALOCEAN_ACCESS_TOKEN"),
        (
            '[cloud.gcp]\nproject = "shop-prod"',
            "GOOGLE_CREDENTIALS",
            "gke-gcloud-auth-plugin",
            "CLOUDSDK_AUTH_ACCESS_TOKEN",
        ),
    ],
)
def test_the_workload_stack_needs_credentials_of_its_own(
    text: str,
    for_terraform: str,
    cli: str,
    for_cli: str,
    tmp_path: Path,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    def missing() -> list[str]:
        results = check_config(load_config_text(text), account=False)
        return [each.name for each in results if each.fix and each.name.startswith("credentials")]

    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv(for_terraform, "x")
    monkeypatch.delenv(for_cli, raising=False)
    assert missing() == [f"credentials for {cli}"]
    monkeypatch.setenv(for_cli, "x")
    assert missing() == []


@pytest.mark.parametrize(
    ("version", "accepted"), [("v18.20.0", False), ("v25.9.0", False), ("v26.0.0", True)]
)
def test_node_must_be_recent_enough(version: str, monkeypatch: pytest.MonkeyPatch, *, accepted: bool) -> None:
    monkeypatch.setattr("aether_infra.cli.doctor.read_version", lambda _: version)
    assert (not check_node().fix) == accepted


@pytest.mark.further
def test_the_cloud_is_queried_only_on_request(
    bin_directory: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    file = bin_directory.with_name("aether.toml")
    file.write_text('[cloud.digitalocean]\nregion = "ams3"', "utf-8")
    run(["doctor", str(file)])
    assert not (bin_directory / "log").exists()
    run(["doctor", str(file), "--account"])
    output = capsys.readouterr().out
    assert "3 droplets: the cluster needs at least 5, and 12 with max_nodes" in output
    assert "ok       default VPC in ams3" in output
