"""The real providers accept stacks that use `grant`, `allow_to` and parts from another stack."""

import json
from importlib import import_module
from pathlib import Path

import pytest
from bundle_asset import write_bundle
from real_terraform import find_mirror, terraform
from team_stacks import PROVIDERS


@pytest.mark.parametrize("cloud", ["azure", "digitalocean", "gcp", "oracle"])
def test_the_provider_accepts_the_composition(cloud: str, tmp_path: Path) -> None:
    source = PROVIDERS[cloud].source
    mirror = find_mirror(source)
    stack = import_module(f"compositions.{cloud}").synthesize_stacks()["shop"]
    settings = {"required_providers": {source.partition("/")[2]: {"source": source}}}
    (tmp_path / "main.tf.json").write_text(json.dumps(stack | {"terraform": settings}), "utf-8")
    write_bundle(tmp_path, stack)
    terraform(tmp_path, "init", "-input=false", f"-plugin-dir={mirror}")
    terraform(tmp_path, "validate")
