"""Clusters with similar names in one account own nothing together, and reach nothing of each other."""

import re
import tomllib
from fnmatch import fnmatchcase
from itertools import permutations
from typing import Any
from uuid import UUID

import iam
import pytest
import tomli_w
from cdktf import TerraformStack, Testing
from cdktf_cdktf_provider_aws.provider import AwsProvider
from neighbors import Neighbor
from stack_json import render_app, resources
from synthesis import synthesized_stacks

from aether_infra import aws
from configs import BASIC_EXAMPLES, ROOT

NAMES = ("shop", "shop-staging", "webshop")
IMAGE = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
AZURE_GROUP = "/subscriptions/3f2504e0-4f89-41d3-9a0c-0305e82c3301/resourceGroups/keys/providers"
SHARED: dict[str, dict[str, Any]] = {
    "aws": {
        "kms_key_arn": "arn:aws:kms:eu-west-1:123456789012:key/12345678-1234-1234-1234-123456789012",
        "region": "eu-west-1",
    },
    "azure": {"disk_encryption_set_id": f"{AZURE_GROUP}/Microsoft.Compute/diskEncryptionSets/disks"},
    "digitalocean": {"create_registry": False, "registry_name": "acme"},
    "gcp": {
        "kms_key": "projects/acme-4711/locations/us-central1/keyRings/main/cryptoKeys/disks",
        "region": "us-central1",
        "service_account": "machines@acme-4711.iam.gserviceaccount.com",
    },
    "oracle": {"kms_key_id": "ocid1.key.oc1.eu-frankfurt-1.aaaaexample"},
}
SECRETS = {
    "aws": "arn:aws:secretsmanager:eu-west-1:123456789012:secret:database-AbCdEf",
    "azure": "https://acme.vault.azure.net/secrets/database",
    "gcp": "projects/acme-4711/secrets/database/versions/1",
    "kubernetes": "kubernetes:database/password",
    "oracle": "ocid1.vaultsecret.oc1.eu-frankfurt-1.aaaaexample",
}
EXCEPTIONS: dict[str, tuple[str, ...]] = {
    "list and describe all services and tasks": (
        "ecs:DescribeServices",
        "ecs:DescribeTasks",
        "ecs:ListTasks",
    ),
    "only through Secrets Manager and Parameter Store": ("kms:Decrypt",),
    "disk encryption set": ("diskEncryptionSets",),
    "pull every image in the project": ("roles/artifactregistry.reader",),
    "write logs and metrics": ("roles/logging.logWriter", "roles/monitoring.metricWriter"),
    "whole compartment": ("compartment",),
}
"""What a cluster may reach of its neighbors, by the words with which the manual lists it."""


def synthesize(cloud: str, compute: str, name: str, *, has_manager: bool) -> Neighbor:
    """The first stack of a cluster. A second stack would be inside the cluster's own Kubernetes cluster."""
    config = tomllib.loads((ROOT / f"apps/examples/{BASIC_EXAMPLES[cloud, compute]}.toml").read_text("utf-8"))
    config["cluster"]["name"] = name
    table = config["cloud"]
    table |= {"image": IMAGE, "worker_mode": "standalone", "log_retention_days": 90}
    table[cloud] |= {"max_nodes": 8, **SHARED.get(cloud, {"namespace": name})}
    if "domain" in table:
        table["domain"] = f"{name}.example.com"
    if cloud in SECRETS:
        table["secrets"] = {"DB_PASSWORD": SECRETS["kubernetes" if compute == "oke" else cloud]}
    if has_manager:
        table["manager"] = {"enabled": True, "image": "ghcr.io/acme/aether-manager:1.0.0"}
    return Neighbor(name, next(iter(synthesized_stacks(tomli_w.dumps(config)).values())))


def assert_separate(clusters: list[Neighbor]) -> None:
    permitted = {each for group in EXCEPTIONS.values() for each in group}
    problems = set()
    for one, other in permutations(clusters, 2):
        problems |= {f"both own {type_}" for type_, _ in one.list_owned() & other.list_owned()}
        problems |= {
            f"{one.name} reaches others with {each}"
            for each in one.find_reach(other)
            if each not in permitted
        }
    assert not problems, "\n".join(sorted(problems))


@pytest.mark.further
@pytest.mark.parametrize(("cloud", "compute"), BASIC_EXAMPLES)
def test_three_clusters_are_separate(cloud: str, compute: str) -> None:
    # A cluster has either a manager or an autoscaler. Only Oracle's autoscaler selects VMs by name.
    without_manager = "shop" if cloud == "oracle" else "webshop"
    assert_separate([synthesize(cloud, compute, name, has_manager=name != without_manager) for name in NAMES])


def test_the_manual_lists_the_exceptions() -> None:
    page = " ".join((ROOT / "docs/how-to/fleet.md").read_text("utf-8").split())
    assert [words for words in EXCEPTIONS if words not in page] == []


def create_stack() -> TerraformStack:
    stack = TerraformStack(Testing.app(), "team")
    AwsProvider(stack, "aws")
    return stack


def render(stack: Any) -> dict[str, Any]:
    return render_app(stack.node.root)["team"]


def list_statements(document: dict[str, Any], action: str) -> list[Any]:
    return [
        each for policy in iam.policies(document).values() for each in policy if action in each["actions"]
    ]


@pytest.mark.further
def test_roles_in_a_shared_ecs_cluster_reach_only_their_own_nodes() -> None:
    clusters = []
    for name in NAMES[:2]:
        stack = create_stack()
        nodes = aws.FargateCluster(
            stack, name, name=name, image=IMAGE, ecs_cluster="shared", max_nodes=5, scaling=None
        )
        aws.Manager(stack, "manager", nodes=nodes, image=IMAGE, runtime={})
        clusters.append(Neighbor(name, render(stack)))
    assert_separate(clusters)

    shop = clusters[0].document
    arns = [
        arn.rpartition(":")[2]
        for each in list_statements(shop, "ecs:UpdateService")
        for arn in each["resources"]
    ]
    [stop] = list_statements(shop, "ecs:StopTask")
    core_services = [each for each in resources(shop, "ecs_service") if "-node-" in each["name"]]
    assert len(core_services) == 3
    for service in core_services:
        assert any(fnmatchcase(f"service/shared/{service['name']}", arn) for arn in arns)
        assert service["propagate_tags"] == "SERVICE"
        assert [service["tags"]["aether-cluster"]] in [each["values"] for each in stop["condition"]]


@pytest.mark.further
def test_nodes_in_a_teams_stack_read_only_their_own_settings() -> None:
    stacks = {}
    for name in (*NAMES, "shop-worker"):
        stack = create_stack()
        aws.Ec2Cluster(stack, "nodes", name=name, image=IMAGE, max_nodes=5)
        stacks[name] = render(stack)
    for one, other in permutations(stacks.values(), 2):
        for name in (*list_documents(one).values(), "AWS-RunPatchBaseline", "aether-patching"):
            assert may_read(one, name), name
        hidden = {id_ for id_, name in list_documents(other).items() if not may_read(one, name)}
        assert hidden == {"update", "worker-install"}
    assert not any("tags" in each for each in resources(stacks["shop"], "ssm_document")), (
        "that needs a permission"
    )
    statements = [each for policy in iam.policies(stacks["shop"]).values() for each in policy]
    assert [problem for each in statements for problem in iam.find_problems(each)] == []


def list_documents(stack: dict[str, Any]) -> dict[str, str]:
    """The name of each SSM document by its construct id, with examples of its UUID or digest."""
    names = {}
    for address, block in stack["resource"]["aws_ssm_document"].items():
        name = re.sub(r"\$\{terraform_data\.[\w-]+\.id}", str(UUID(int=0)), block["name"])
        names[address.split("_")[1]] = re.sub(
            r"\$\{substr\(.*, 0, (\d+)\)}", lambda found: "a" * int(found[1]), name
        )
    return names


def may_read(stack: dict[str, Any], name: str) -> bool:
    def matches(arns: list[str]) -> bool:
        return any(fnmatchcase(name, arn.rpartition("document/")[2]) for arn in arns)

    statements = list_statements(stack, "ssm:GetDocument")
    assert {each["effect"] for each in statements} == {"Allow"}
    return any(
        matches(each["resources"]) if "resources" in each else not matches(each["not_resources"])
        for each in statements
    )
