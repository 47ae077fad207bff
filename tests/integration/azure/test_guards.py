"""Real Terraform enforces the guards of the Azure stacks. These tests need no provider."""

import json
import os
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import Any

type Synthesize = Callable[[str], dict[str, Any]]
VM = """\
cloud.image = "ghcr.io/pragmaticalabs/aether-node:1.0.0-alpha"
[cloud.azure]
compute = "vm"
subscription_id = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
"""


def terraform(directory: Path, *arguments: str) -> str:
    """Run Terraform and return its output, including errors."""
    return subprocess.run(
        ["terraform", *arguments, "-no-color"],
        cwd=directory,
        env=os.environ | {"CHECKPOINT_DISABLE": "1", "COLUMNS": "1000"},
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
        timeout=300,
    ).stdout


def write_vms(directory: Path, stack: dict[str, Any]) -> list[str]:
    """Write a stack's VMs as `terraform_data` resources, and return their names."""
    kinds = {name: each for name, each in stack["resource"]["terraform_data"].items() if "_kind_" in name}
    machines = {
        name: {
            "input": each["size"],
            "lifecycle": {"replace_triggered_by": each["lifecycle"]["replace_triggered_by"]},
        }
        for name, each in stack["resource"]["azurerm_linux_virtual_machine"].items()
    }
    document = {"resource": {"terraform_data": kinds | machines}}
    (directory / "main.tf.json").write_text(json.dumps(document), "utf-8")
    return [*kinds, *machines]


def test_an_incompatible_size_is_rejected_before_any_vm_stops(synthesize: Synthesize, tmp_path: Path) -> None:
    names = write_vms(tmp_path, synthesize(f'{VM}vm_size = "Standard_D4s_v3"')["azure"])
    terraform(tmp_path, "init")
    assert "6 added" in terraform(tmp_path, "apply", "-auto-approve")

    write_vms(tmp_path, synthesize(f'{VM}vm_size = "Standard_D8ds_v5"')["azure"])
    assert "0 to add, 3 to change, 0 to destroy" in terraform(tmp_path, "plan")

    write_vms(tmp_path, synthesize(f'{VM}vm_size = "Standard_D8s_v5"')["azure"])
    rejected = terraform(tmp_path, "plan")
    assert "Azure cannot resize it to Standard_D8s_v5, which has x86 processors" in rejected

    # Replace one VM at a time, as the manual describes.
    replaced = terraform(
        tmp_path, "plan", f"-replace=terraform_data.{names[0]}", f"-target=terraform_data.{names[3]}"
    )
    assert "2 to add, 0 to change, 2 to destroy" in replaced


def test_changing_the_network_range_is_blocked(synthesize: Synthesize, tmp_path: Path) -> None:
    def write(config: str) -> None:
        values = synthesize(config)["azure"]["resource"]["terraform_data"]
        kept = {name: each for name, each in values.items() if name.startswith("network_cidr_")}
        (tmp_path / "main.tf.json").write_text(json.dumps({"resource": {"terraform_data": kept}}), "utf-8")

    write(VM)
    terraform(tmp_path, "init")
    assert "1 added" in terraform(tmp_path, "apply", "-auto-approve")
    write(f'{VM}vpc_cidr = "10.9.0.0/16"')
    assert "Azure cannot change it to 10.9.0.0/16" in terraform(tmp_path, "plan")
