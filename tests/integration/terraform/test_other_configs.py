"""The real providers accept the stacks of every example, and of the configurations in `tests/configs`."""

import json
import shutil
from pathlib import Path
from typing import Any

import pytest
from real_terraform import drop_newer_arguments, find_mirror, terraform
from synthesis import synthesized_directories

from aether_infra.clouds import SECTIONS, load_config
from configs import configs_of, weekly_except

pytestmark = pytest.mark.timeout(1800)


def list_sources(stack: dict[str, Any]) -> list[str]:
    sources = [each["source"] for each in stack["terraform"]["required_providers"].values()]
    return [source if "/" in source else f"hashicorp/{source}" for source in sources]


def write_module(stack: dict[str, Any], directory: Path) -> None:
    """Write a stack without its backend, for the provider versions in the mirror."""
    drop_newer_arguments(stack)
    stack["terraform"].pop("backend", None)
    for provider in stack["terraform"]["required_providers"].values():
        del provider["version"]
    directory.mkdir(parents=True)
    (directory / "cdk.tf.json").write_text(json.dumps(stack, indent=2), "utf-8")


@pytest.mark.parametrize("cloud", weekly_except(["aws", "kubernetes"], SECTIONS))
def test_real_providers_accept_all_stacks(cloud: str, tmp_path: Path) -> None:
    """Each stack is a module of one configuration, so that Terraform loads each provider's schema only once."""
    mirror = find_mirror("hashicorp/kubernetes")
    modules, missing = {}, set()
    for config in configs_of(cloud):
        if len(load_config(config).sections) > 1:
            continue
        for name, directory in synthesized_directories(config).items():
            stack = json.loads((directory / "cdk.tf.json").read_text("utf-8"))
            if lacking := {each for each in list_sources(stack) if not any(Path(mirror).glob(f"*/{each}"))}:
                missing |= lacking
                continue
            write_module(stack, tmp_path / config.stem / name)
            if (directory / "assets").exists():
                shutil.copytree(directory / "assets", tmp_path / "assets", dirs_exist_ok=True)
            modules[f"{config.stem}_{name}"] = {"source": f"./{config.stem}/{name}"}
    (tmp_path / "main.tf.json").write_text(json.dumps({"module": modules}), "utf-8")
    terraform(tmp_path, "init", f"-plugin-dir={mirror}")
    terraform(tmp_path, "validate")
    for source in missing:
        find_mirror(source)  # Reports the other stacks as skipped.
