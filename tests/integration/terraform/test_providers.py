"""The real providers in `TF_PLUGIN_MIRROR` accept the exported module of every example."""

import json
import os
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from real_terraform import drop_newer_arguments_of_module
from synthesis import synthesized_stacks

from aether_infra.cli.main import run
from aether_infra.clouds import load_config

MIRROR = Path(os.environ.get("TF_PLUGIN_MIRROR") or "/nowhere")
EXAMPLES = sorted((Path(__file__).parents[3] / "apps/examples").glob("*.toml"))
IN_CI = {"aws", "azure-vm", "digitalocean", "gcp", "kubernetes", "oracle-vm"}


def stacks() -> Iterator[Any]:
    """The stacks of every example. CI takes one example of each provider, and one cloud's workload."""
    for path in EXAMPLES:
        for cloud, section in load_config(path).sections.items():
            names = [cloud] * (cloud != "kubernetes") + [f"{cloud}-workload"] * section.in_kubernetes
            for name in names:
                is_in_ci = path.stem in IN_CI and name in {names[0], "gcp-workload"}
                yield pytest.param(
                    path, name, id=f"{path.stem}/{name}", marks=() if is_in_ci else pytest.mark.weekly
                )


def find_providers(stack: dict[str, Any]) -> dict[str, Any]:
    """Switch a stack to the provider versions in the mirror, and return its `required_providers`."""
    providers = stack["terraform"]["required_providers"]
    for provider in providers.values():
        source = provider["source"] if "/" in provider["source"] else f"hashicorp/{provider['source']}"
        versions = sorted(path.name for path in MIRROR.glob(f"*/{source}/*"))
        if not versions:
            pytest.skip(f"needs {source} in $TF_PLUGIN_MIRROR")
        if provider["version"] not in versions:
            provider["version"] = versions[-1]
    return {"terraform": {"required_providers": providers}}


@pytest.mark.parametrize(("config", "stack"), list(stacks()))
def test_real_providers_accept_the_module(
    config: Path, stack: str, run_terraform: Any, tmp_path: Path
) -> None:
    override = find_providers(synthesized_stacks(config)[stack])
    cloud, _, workload = stack.partition("-")
    module = tmp_path / "module"
    assert run(["export", str(config), "-o", str(module), "--cloud", cloud]) == 0
    if cloud != "kubernetes":
        module /= workload
    run_terraform(f"-chdir={module}", "fmt", "-check")
    drop_newer_arguments_of_module(module)
    (module / "versions_override.tf.json").write_text(json.dumps(override), "utf-8")

    run_terraform(f"-chdir={module}", "init", "-backend=false", f"-plugin-dir={MIRROR}")
    result = run_terraform(f"-chdir={module}", "validate", "-no-color")
    assert result.startswith("Success! The configuration is valid"), result
