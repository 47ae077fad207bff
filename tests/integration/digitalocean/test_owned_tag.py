"""Real Terraform evaluates the guard of a tag. Built-in blocks replace those of the provider, which CI lacks."""

import json
import re
from pathlib import Path

import pytest
from cdktf import TerraformStack, Testing
from real_terraform import terraform

from aether_infra.digitalocean.constructs.owned_tag import add_owned_tag


def apply(directory: Path, name: str, *, droplets: int) -> str:
    """Apply a tag that a number of Droplets have."""
    stack = TerraformStack(Testing.app(), "stack")
    add_owned_tag(stack, "tag", name)
    text = re.sub(
        r"data\.digitalocean_tags\.[\w-]+\.tags", f"[{{droplets_count = {droplets}}}]", Testing.synth(stack)
    )
    resources = json.loads(text.replace('"name"', '"input"').replace("self.name", "self.input"))["resource"]
    resources["terraform_data"] |= resources.pop("digitalocean_tag")
    (directory / "main.tf.json").write_text(json.dumps({"resource": resources}), "utf-8")
    return terraform(directory, "apply", "-auto-approve")


def test_only_a_new_tag_must_be_unused(tmp_path: Path) -> None:
    with pytest.raises(AssertionError, match="Droplets already have the tag cluster:shop"):
        apply(tmp_path, "cluster:shop", droplets=3)
    assert not (tmp_path / "terraform.tfstate").exists()
    assert "2 added" in apply(tmp_path, "cluster:staging", droplets=0)
    assert "No changes" in apply(tmp_path, "cluster:staging", droplets=3)
    with pytest.raises(AssertionError, match="Droplets already have the tag cluster:shop"):
        apply(tmp_path, "cluster:shop", droplets=3)
    assert '"cluster:staging" -> "cluster:test"' in apply(tmp_path, "cluster:test", droplets=0)
