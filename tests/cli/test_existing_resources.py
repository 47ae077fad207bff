"""`doctor --account` finds each existing resource that a file names, with fake cloud CLIs."""

import os
import re
from pathlib import Path
from typing import Any

import cloud_cli
import pytest
import tomli_w

from aether_infra.cli.doctor import check_config
from aether_infra.clouds import SECTIONS, load_config_text
from aether_infra.config.keys import docs_of, keys_of

ARN = "arn:aws:{}:us-west-2:123456789012:{}".format
IAM = "arn:aws:iam::123456789012"
UUID = "00000000-0000-0000-0000-000000000001"
GROUP = f"/subscriptions/{UUID}/resourceGroups/shared/providers"
SUBNETS = ["subnet-0123456a", "subnet-0123456b", "subnet-0123456c"]
ROLES = ("execution", "task", "rollout", "manager_execution", "manager_task", "flow_logs")
GROUPS = ("", "load_balancer_", "file_system_", "database_", "manager_", "manager_file_system_")
TABLES: dict[str, list[dict[str, Any]]] = {
    "aws": [
        {
            "vpc_id": "vpc-01234567",
            "public_subnet_ids": SUBNETS,
            "private_subnet_ids": [each.replace("0123", "4567") for each in SUBNETS],
            "allowed_prefix_list_ids": ["pl-01234567"],
            "ecr_repository_arn": ARN("ecr", "repository/team/shop"),
            "bundle_bucket": "artifacts",
            "access_logs_bucket": "logs",
            "certificate_arn": ARN("acm", "certificate/a"),
            "kms_key_arn": ARN("kms", "key/a"),
            "alarm_topic_arn": ARN("sns", "oncall"),
            "waf_acl_arn": ARN("wafv2", "regional/webacl/shop/a"),
            **{f"{each}security_group": "sg-01234567" for each in GROUPS},
        },
        {f"{each}_role": f"{IAM}:role/teams/shop" for each in ROLES},
        {
            "vpc_id": "vpc-01234567",
            "private_subnet_ids": SUBNETS,
            "listener_arn": ARN("elasticloadbalancing", "listener/app/shared/50dc6c49/f2f7dc8e"),
        },
        {"compute": "ec2", "ami_id": "ami-01234567", "permissions_boundary_arn": f"{IAM}:policy/boundary"},
        {"compute": "eks", "admin_principals": [f"{IAM}:user/ann"]},
    ],
    "gcp": [
        {
            "network": "projects/host-project/global/networks/shared",
            "subnetwork": "nodes",
            "pod_range": "pods",
            "service_range": "services",
            "kms_key": "projects/shop-prod/locations/us-central1/keyRings/a/cryptoKeys/b",
            "dns_zone": "shop",
            "certificate": "bought",
            "service_account": "machines@shop-prod.iam.gserviceaccount.com",
        },
        {"compute": "vm", "vm_image": "projects/shop-prod/global/images/family/nodes"},
    ],
    "azure": [
        {
            "subnet_id": f"{GROUP}/Microsoft.Network/virtualNetworks/a/subnets/nodes",
            "disk_encryption_set_id": f"{GROUP}/Microsoft.Compute/diskEncryptionSets/a",
            "dns_zone_id": f"{GROUP}/Microsoft.Network/dnsZones/example.com",
            "log_analytics_workspace_id": f"{GROUP}/Microsoft.OperationalInsights/workspaces/logs",
            "admin_group_ids": [UUID],
        },
        {"compute": "vm", "vm_image": "Debian:debian-13:13-gen2:latest"},
    ],
    "digitalocean": [
        {"vpc_id": UUID, "project_id": UUID, "certificate_name": "bought", "dns_zone": "example.com"},
        {"create_registry": False, "registry_name": "acme"},
        {"compute": "vm", "ssh_key_ids": ["1"], "droplet_image": "ubuntu-24-04-x64"},
    ],
    "oracle": [
        {
            "vcn_id": "ocid1.vcn.oc1..a",
            **{
                f"{each}_subnet_id": f"ocid1.subnet.oc1..{each[:3]}"
                for each in ("api", "node", "pod", "load_balancer")
            },
            "image_id": "ocid1.image.oc1..a",
            "kms_key_id": "ocid1.key.oc1..a",
            "dns_zone_id": "ocid1.dns-zone.oc1..a",
            "readable_secret_ids": ["ocid1.vaultsecret.oc1..a"],
        },
        {"compute": "vm", "certificate_id": "ocid1.certificate.oc1..a"},
    ],
    "kubernetes": [{"image_pull_secrets": ["registry"], "namespace_only": True}],
}
REQUIRED = {
    "gcp": {"project": "shop-prod"},
    "azure": {"subscription_id": UUID},
    "oracle": {"compartment_id": "ocid1.compartment.oc1..a", "tenancy_id": "ocid1.tenancy.oc1..a"},
}
SECRETS = {
    "aws": ARN("secretsmanager", "secret:shop-AbCdEf:password::"),
    "gcp": "projects/shop-prod/secrets/password/versions/1",
    "azure": "https://shop.vault.azure.net/secrets/password",
    "kubernetes": "kubernetes:shop/password",
}
NOT_FOUND = {
    "aws": "An error occurred (NotFound) when calling the operation: it does not exist",
    "az": "ERROR: (ResourceNotFound) The Resource was not found.",
    "doctl": 'Error: GET https://api.digitalocean.com/v2/a: 404 (request "1") The resource could not be found.',
    "gcloud": "ERROR: Could not fetch resource: - The resource 'projects/a' was not found",
    "kubectl": 'Error from server (NotFound): secrets "a" not found',
    "oci": 'ServiceError: {"code": "NotAuthorizedOrNotFound", "status": 404}',
}
"""`tests/integration/aws/test_doctor.py` runs the real AWS CLI."""
CALLER = {"aws sts get-caller-identity": {"Account": "123456789012"}}


@pytest.fixture
def doctor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Any:
    """A function that returns the label of each key's line. A command without an answer finds nothing."""
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    for name in ("check_account", "check_credentials", "check_state_credentials"):
        monkeypatch.setattr(f"aether_infra.cli.doctor.{name}", lambda _: ())
    for name in ("check_constructs", "check_permissions"):
        monkeypatch.setattr(f"aether_infra.cli.doctor.{name}", lambda _: "")

    def check(cloud: dict[str, Any], answers: dict[str, Any], error: str = "") -> dict[str, str]:
        known = {" ".join(each.split()[:3]) for each in answers}
        failing = [each for each in cloud_cli.COMMANDS if " ".join(each.split()[:3]) not in known]
        cloud_cli.install(
            tmp_path, answers | {"fail": {each: error or NOT_FOUND.get(each.split()[0]) for each in failing}}
        )
        config = load_config_text(tomli_w.dumps({"cloud": cloud}), safeguards=False)
        lines = "\n".join(map(str, check_config(config, account=True)))
        return {key: label for label, key in re.findall(r"(?m)^(\w+) +(cloud\.\S+) ", lines)}

    return check


@pytest.mark.parametrize("cloud", TABLES)
def test_every_missing_resource_is_named(cloud: str, doctor: Any) -> None:
    named = set()
    for table in TABLES[cloud]:
        tables: dict[str, Any] = {"domain": "shop.example.com", cloud: REQUIRED.get(cloud, {}) | table}
        if cloud in SECRETS and table is TABLES[cloud][0]:
            tables["secrets"] = {"PASSWORD": SECRETS[cloud]}
        labels = doctor(tables, CALLER)
        assert set(labels.values()) == {"MISSING"}, labels
        assert ("cloud.secrets.PASSWORD" in labels) == ("secrets" in tables)
        named |= {key.rpartition(".")[2] for key in labels}
    given = {key for table in TABLES[cloud] for key in table} - {
        "compute",
        "create_registry",
        "namespace_only",
    }
    section = SECTIONS[cloud]()
    docs = docs_of(section)
    documented = {
        name for name, key in keys_of(section).items() if docs.get(key.attribute, "").startswith("Existing")
    }
    assert (given | documented) - named == set()


@pytest.mark.parametrize(
    ("state", "created"),
    [
        ({"backend": "s3", "bucket": "states"}, {"aws s3api head-bucket": {}}),
        (
            {"backend": "s3", "bucket": "states", "dynamodb_table": "locks"},
            {"aws s3api head-bucket": {}, "aws dynamodb describe-table": {"Table": {}}},
        ),
        ({"backend": "gcs", "bucket": "states"}, {"gcloud storage buckets describe *": {"name": "states"}}),
        (
            {"backend": "azurerm", "storage_account_name": "states", "container_name": "aether"},
            {
                "az storage account check-name *": {"nameAvailable": False, "reason": "AlreadyExists"},
                "az storage container exists *": {"exists": True},
            },
        ),
    ],
)
def test_a_resource_is_missing_until_it_is_created(state: Any, created: dict[str, Any], doctor: Any) -> None:
    tables = {"state": state, "aws": {"alarm_topic_arn": ARN("sns", "oncall")}}
    keys = ["cloud.aws.alarm_topic_arn", *(f"cloud.state.{name}" for name in state if name != "backend")]
    assert doctor(tables, {}) == dict.fromkeys(keys, "MISSING")
    assert doctor(tables, {}, "An error occurred (AccessDenied)") == dict.fromkeys(keys, "warning")
    topic = {"aws sns get-topic-attributes": {"Attributes": {"Owner": "123456789012"}}}
    assert doctor(tables, created | topic) == dict.fromkeys(keys, "ok")


def test_a_role_needs_its_path_and_is_not_sought_in_another_account(doctor: Any) -> None:
    answers = CALLER | {"aws iam get-role": {"Role": {"Arn": f"{IAM}:role/teams/shop"}}}
    arns = (f"{IAM}:role/teams/shop", f"{IAM}:role/shop", "arn:aws:iam::210987654321:role/shop")
    labels = [doctor({"aws": {"task_role": each}}, answers)["cloud.aws.task_role"] for each in arns]
    assert labels == ["ok", "MISSING", "warning"]
