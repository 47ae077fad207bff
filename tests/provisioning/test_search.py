"""The search for a cluster finds what its stack creates, and nothing of a cluster with a similar name."""

import json
import lzma
from functools import cache, partial
from pathlib import Path
from typing import Any

import cloud_cli
import pytest
import stack_inventory
from deployed_cluster import Deployment
from public_api import STACKS_FILE
from synthesis import synthesized_stacks

from aether_infra.cli.options import load_preflight
from aether_infra.clouds import load_config
from aether_infra.kubernetes.remote.preflight import find_workload
from aether_infra.remote.deployment import DeployedCluster

EXAMPLES = Path(__file__).parents[2] / "apps/examples"
RUNNING = {
    "aws": "load balancer",
    "aws-ec2": "instance",
    "aws-eks": "VPC",
    "azure": "azurerm_kubernetes_cluster",
    "azure-vm": "azurerm_linux_virtual_machine",
    "digitalocean": "kubernetes cluster",
    "digitalocean-vm": "droplet",
    "gcp": "GKE cluster",
    "gcp-vm": "instance",
    "kubernetes": "Pod",
    "oracle": "ClustersCluster",
    "oracle-vm": "Instance",
}
"""By the example of each compute type, a kind of resource that the search must find."""


@cache
def released() -> dict[str, Any]:
    return json.loads(lzma.decompress(STACKS_FILE.read_bytes()))["0.5.0"]


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize("version", ["current", "0.5.0"])
@pytest.mark.parametrize("example", RUNNING)
def test_the_search_finds_what_the_stack_creates(example: str, version: str, deployed: Deployment) -> None:
    path = EXAMPLES / f"{example}.toml"
    if version != "current":
        path = Path("aether.toml")
        path.write_text(released()[example]["config"], "utf-8")
    stacks = synthesized_stacks(path) if version == "current" else released()[example]["stacks"]
    [section] = load_config(path).sections.values()
    first, *workloads = (stacks[f"{section.cloud}{part}"] for part in section.stack_suffixes)
    cluster, preflight = DeployedCluster.of(section), load_preflight(section)
    cloud_cli.install(deployed.bin, stack_inventory.cli_answers(first, section.region))
    read = partial(stack_inventory.read_data_sources, first, cluster.namespace)

    found = list(preflight.find_resources(read))
    assert RUNNING[example] in {each.kind for each in found if not each.is_storage}
    for workload in workloads:
        read_workload = partial(stack_inventory.read_data_sources, workload, cluster.namespace)
        kinds = {each.kind for each in find_workload(read_workload, cluster.name, cluster.namespace)}
        assert kinds == {"ConfigMap", "PersistentVolumeClaim", "Pod", "Service"}

    preflight.name = cluster.name[:-1]
    assert list(preflight.find_resources(read)) == []


DOKS_ID = "bd5f5959-5e1e-4205-a714-a914373942af"
TAGS = {"aether-cluster": "shop"}
IDS = ("live", "deleting", "gone")
STALE: dict[str, dict[str, Any]] = {
    "aks": {
        "az resource list": [
            {"type": "vm", "id": id_, "location": "westeurope", "tags": TAGS} for id_ in IDS
        ],
        "direct": {"deleting": {"properties": {"provisioningState": "Deleting"}}, "gone": None},
    },
    "doks": {
        "doctl compute droplet list": [
            {"id": 1, "name": "live", "status": "active", "tags": ["aether-cluster:shop"]},
            {
                "id": 2,
                "name": "deleting",
                "status": "active",
                "tags": ["aether-cluster:shop", f"k8s:{DOKS_ID}"],
            },
        ],
        "doctl compute load-balancer list": [{"id": "gone", "name": "gone", "tags": ["aether-cluster:shop"]}],
        "doctl compute volume list": [],
        "doctl kubernetes cluster list": [
            {"id": DOKS_ID, "name": "deleting", "tags": ["aether-cluster:shop"]}
        ],
        "direct": {DOKS_ID: {"status": {"state": "deleting"}}, "gone": None},
    },
    "oke": {
        "oci search resource structured-search": {
            "data": {
                "items": [
                    {
                        "identifier": id_,
                        "resource-type": type_,
                        "freeform-tags": TAGS,
                        "lifecycle-state": "ACTIVE",
                        "compartment-id": "ocid1.compartment.oc1..a",
                    }
                    for id_, type_ in zip(IDS, ("Vcn", "ClustersCluster", "LoadBalancer"), strict=True)
                ]
            }
        },
        "direct": {"deleting": {"lifecycle-state": "DELETING"}, "gone": None},
    },
}
"""Listings that still show three resources as running."""


@pytest.mark.parametrize("may_read", [True, False])
@pytest.mark.parametrize("case", STALE)
def test_a_hit_counts_unless_a_direct_read_disproves_it(
    case: str, deployed: Deployment, *, may_read: bool
) -> None:
    reads = [each for each in cloud_cli.COMMANDS if each.endswith((" get", " show"))]
    deployed.create(case, STALE[case] | ({} if may_read else {"fail": dict.fromkeys(reads, "403 Forbidden")}))
    [section] = load_config("aether.toml").sections.values()
    found = load_preflight(section).find_resources(lambda _: {})
    assert {each.name for each in found} == ({"live"} if may_read else set(IDS))
