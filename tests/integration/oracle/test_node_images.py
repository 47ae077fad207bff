"""Terraform evaluates the expression that selects the OS image of an OKE node pool."""

import json
import re
from pathlib import Path
from typing import Any

from real_terraform import terraform

OKE = '[cloud.oracle]\ncompartment_id = "ocid1.compartment.oc1..a"\ntenancy_id = "ocid1.tenancy.oc1..a"\n'


def test_a_pool_keeps_its_image_until_the_kubernetes_version_changes(synthesize: Any, tmp_path: Path) -> None:
    resources = synthesize(OKE)["oracle"]["resource"]
    pool = next(iter(resources["oci_containerengine_node_pool"].values()))
    image_id = pool["node_source_details"]["image_id"]
    name = image_id.split(".")[1]
    document = {"resource": {"terraform_data": {name: resources["terraform_data"][name]}}}
    text = re.sub(r"data\.oci_[\w.-]+\.sources", "local.sources", json.dumps(document))
    text = re.sub(r"oci_containerengine_cluster[\w.-]+", "local.kubernetes", text)

    def apply(version: str, *images: str) -> str:
        sources = [{"source_name": f"Oracle-Linux-8.10-{each}", "image_id": each} for each in images]
        rest = {"locals": {"sources": sources, "kubernetes": version}, "output": {"id": {"value": image_id}}}
        (tmp_path / "main.tf.json").write_text(json.dumps(json.loads(text) | rest), "utf-8")
        terraform(tmp_path, "apply", "-auto-approve")
        return terraform(tmp_path, "output", "-raw", "id")

    old, new, platform = "2026.01.01-0-OKE-1.34.1-1", "2026.02.01-0-OKE-1.34.1-2", "2026.03.01-0"
    later = "2026.04.01-0-OKE-1.34.10-3"
    assert apply("v1.34.1", old, platform, later) == old
    assert apply("v1.34.1", old, new, platform) == old
    assert apply("v1.34.1", platform) == old, "Oracle has withdrawn the version"
    assert apply("v1.34.10", new, platform, later) == later
    assert apply("v1.35.2", new, platform, later) == platform
