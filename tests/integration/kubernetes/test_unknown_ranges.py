"""Terraform checks the ranges of a Service that are unknown at synthesis."""

import json
from pathlib import Path

import pytest
from cdktf import App, TerraformStack, TerraformVariable, Testing
from real_terraform import terraform
from stack_json import resources

from aether_infra.cluster.networks import NOBODY
from aether_infra.kubernetes import AetherWorkload


@pytest.mark.timeout(300)
def test_a_reference_must_be_private_and_never_leaves_the_ranges_empty(tmp_path: Path) -> None:
    stack = TerraformStack(App(), "team")
    clients = TerraformVariable(stack, "clients", type="list(string)").list_value
    AetherWorkload(stack, "orders", image="node:1").expose("application", clients)
    document = json.loads(Testing.synth(stack))
    [service] = (each for each in resources(document, "kubernetes_service_v1") if "lifecycle" in each)
    probe = {"input": service["spec"]["load_balancer_source_ranges"], "lifecycle": service["lifecycle"]}
    module = {"variable": document["variable"], "resource": {"terraform_data": {"service": probe}}}
    (tmp_path / "main.tf.json").write_text(json.dumps(module), "utf-8")

    def plan(*cidrs: str) -> str:
        return terraform(tmp_path, "plan", f"-var=clients={json.dumps(cidrs)}")

    with pytest.raises(AssertionError, match="allowed_cidrs has a public range"):
        plan("10.0.0.0/8", "198.51.100.0/24")
    assert '"10.0.0.0/8"' in plan("10.0.0.0/8")
    assert f'"{NOBODY}"' in plan()
