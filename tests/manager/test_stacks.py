"""The manager's resources use machine types, permissions and sizes that exist on each cloud."""

from pathlib import Path
from typing import Any

import pytest

ROOT = Path(__file__).parents[2]
SHARED_NETWORK = """
[cloud]
provider = "gcp"
[cloud.manager]
enabled = true
image = "us-east1-docker.pkg.dev/my-project/aether-node/manager:1.0.0"
[cloud.gcp]
compute = "vm"
project = "my-project"
region = "us-east1"
network = "projects/host-project/global/networks/shared"
subnetwork = "projects/host-project/regions/us-east1/subnetworks/nodes"
machine_type = "{}"
max_nodes = 5
"""


@pytest.mark.further
@pytest.mark.parametrize(
    ("nodes", "manager"),
    [
        ("c4a-standard-4", "c4a-standard-1"),
        ("t2a-standard-4", "t2a-standard-1"),
        ("e2-standard-4", "e2-small"),
    ],
)
def test_gcp_manager_uses_the_arm_family_of_the_nodes(nodes: str, manager: str, synthesize: Any) -> None:
    """Each Arm machine family is only available in some regions."""
    resources = synthesize(SHARED_NETWORK.format(nodes))["gcp"]["resource"]
    templates = resources["google_compute_instance_template"]
    [machine_type] = [each["machine_type"] for name, each in templates.items() if name.startswith("manager")]
    assert machine_type == manager


@pytest.mark.further
def test_manager_may_create_workers_in_the_network_of_another_project(synthesize: Any) -> None:
    resources = synthesize(SHARED_NETWORK.format("e2-standard-4"))["gcp"]["resource"]
    members = resources["google_compute_subnetwork_iam_member"]
    [member] = [each for name, each in members.items() if name.startswith("manager")]
    assert member["role"] == "roles/compute.networkUser"
    assert "data.google_compute_subnetwork." in member["project"]


@pytest.mark.further
def test_manager_on_google_cloud_may_resize_only_the_group_of_its_workers(synthesize: Any) -> None:
    resources = synthesize(SHARED_NETWORK.format("e2-standard-4"))["gcp"]["resource"]
    [member] = [
        each for each in resources["google_project_iam_member"].values() if "takeover" in each["role"]
    ]
    assert member["condition"]["expression"].startswith("resource.matchTagId(")
    [binding] = resources["google_tags_location_tag_binding"].values()
    [group] = resources["google_compute_region_instance_group_manager"]
    assert binding["tag_value"] in member["condition"]["expression"]
    assert binding["parent"].endswith(f".{group}.instance_group_manager_id}}")


@pytest.mark.further
def test_journal_volume_meets_every_clouds_minimum_size(synthesize: Any) -> None:
    """The minimum for Hyperdisk Balanced is 4 GiB: https://cloud.google.com/compute/docs/disks/hyperdisks"""
    [stack] = synthesize(ROOT / "tests/configs/kubernetes-manager.toml").values()
    sizes = [
        each["spec"]["resources"]["requests"]["storage"]
        for name, each in stack["resource"]["kubernetes_persistent_volume_claim_v1"].items()
        if name.startswith("manager")
    ]
    assert sizes == ["4Gi"]
