"""A harmless change to what a team passes to a cluster changes nothing else. The real providers make the plans."""

import json
import re
from pathlib import Path

import pytest
import tomli_w
from cdktf import TerraformStack, Testing
from cdktf_cdktf_provider_google.compute_network import ComputeNetwork
from cdktf_cdktf_provider_google.compute_subnetwork import ComputeSubnetwork
from cdktf_cdktf_provider_google.provider import GoogleProvider
from cloud_proxy import deploy_to
from emulators import run_emulator
from google_stack import point_at_fake
from oracle_api import OracleApi
from real_terraform import apply_stack, find_mirror, terraform
from team_stacks import IMAGE

from aether_infra import gcp, oracle
from aether_infra.oracle.bindings.provider import OciProvider
from configs import ROOT

pytestmark = [pytest.mark.weekly, pytest.mark.timeout(2400)]

COMPARTMENT = {"compartment_id": "ocid1.compartment.oc1..shop", "tenancy_id": "ocid1.tenancy.oc1..shop"}


def plan_changed_types(directory: Path, *edits: tuple[str, str]) -> set[str]:
    """Edit the applied stack, and return the types of the resources that Terraform would update."""
    path = directory / "main.tf.json"
    for old, new in edits:
        path.write_text(path.read_text("utf-8").replace(old, new), "utf-8")
    plan = terraform(directory, "plan", "-input=false", "-parallelism=32")
    assert re.search(r"Plan: 0 to add, \d+ to change, 0 to destroy", plan), re.findall("  # .* be .*", plan)
    return set(re.findall(r"(?m)^  # (\w+)\.\S+ will be updated", plan))


def test_google_cloud(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    stack = TerraformStack(Testing.app(), "shop")
    GoogleProvider(stack, "google", project="my-project", region="us-central1")
    vpc = ComputeNetwork(stack, "vpc", name="team", auto_create_subnetworks=False, routing_mode="REGIONAL")
    subnet = ComputeSubnetwork(stack, "subnet", name="team", network=vpc.id, ip_cidr_range="10.1.0.0/20")
    network = gcp.ExistingNetwork(stack, "network", network=vpc.name, subnetwork=subnet.id)
    registry = gcp.Registry(stack, "registry", name="images")
    registry.repository.labels = {"owner": "first-owner"}
    gcp.VmCluster(stack, "orders", image=IMAGE, network=network, registry=registry, zones=["us-central1-a"])
    gcp.enable_apis(stack)
    mirror = find_mirror("hashicorp/google/6.*")
    with run_emulator(ROOT / "tests/fakes/gcp_api.py", tmp_path / "emulator.log") as url:
        monkeypatch.setenv("HTTPS_PROXY", url)  # which rejects the provider's lookup of its token
        apply_stack(tmp_path, point_at_fake(json.loads(Testing.synth(stack)), url), mirror)
        # A network has no labels, so its routing mode changes instead.
        changed = plan_changed_types(tmp_path, ("first-owner", "second-owner"), ('"REGIONAL"', '"GLOBAL"'))
    assert changed == {"google_artifact_registry_repository", "google_compute_network"}


def test_oracle_cloud(tmp_path: Path) -> None:
    stack = TerraformStack(Testing.app(), "shop")
    OciProvider(stack, "oci", region="eu-frankfurt-1")
    compartment = oracle.Compartment(stack, "compartment", **COMPARTMENT)
    own = oracle.Network(stack, "own", compartment=compartment, kubernetes=False)
    for resource in (own.vcn, *own.subnets.values()):
        resource.freeform_tags = {"owner": "first-owner"}
    subnet_ids = {role: subnet.id for role, subnet in own.subnets.items()}
    network = oracle.ExistingNetwork(stack, "network", vcn_id=own.vcn.id, subnet_ids=subnet_ids)
    oracle.VmCluster(stack, "orders", image=IMAGE, compartment=compartment, network=network)
    api = OracleApi()
    api.add_existing(tomli_w.dumps(COMPARTMENT))
    with deploy_to(api, tmp_path) as deployment:
        deployment.apply(json.loads(Testing.synth(stack)))
        assert plan_changed_types(tmp_path, ("first-owner", "second-owner")) == {
            "oci_core_subnet",
            "oci_core_vcn",
        }
