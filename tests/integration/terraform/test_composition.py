"""Every cluster class passes `terraform validate` with the real provider in every composition scenario."""

import json
import re
from pathlib import Path

import pytest
from bundle_asset import write_bundle
from real_terraform import drop_newer_arguments, find_mirror, terraform
from team_stacks import (
    CLASSES,
    LISTS,
    MAPS,
    PROVIDERS,
    SCENARIOS,
    render,
)

from configs import weekly_except


@pytest.mark.parametrize("cloud", weekly_except(["kubernetes"], PROVIDERS))
def test_terraform_validates_every_combination(cloud: str, tmp_path: Path) -> None:
    """Each stack is a module of one configuration, so that Terraform loads the provider's schema only once."""
    source = PROVIDERS[cloud].source
    mirror, name = find_mirror(source), source.partition("/")[2]
    required = {"required_providers": {name: {"source": source}}}
    modules = {}
    for class_name in (each for other, each in CLASSES if other == cloud):
        for scenario in SCENARIOS:
            id_ = f"{class_name}_{scenario.__name__}"
            document = json.loads(json.dumps(render(cloud, class_name, scenario)["shop"]))
            drop_newer_arguments(document)
            document["terraform"] = required
            (tmp_path / id_).mkdir()
            # `validate` reads the assets whose hashes the stack contains. Any file will do.
            text = re.sub(r"assets/[\w/-]+\.zip", "main.tf.json", json.dumps(document, indent=2))
            (tmp_path / id_ / "main.tf.json").write_text(text, "utf-8")
            write_bundle(tmp_path, document)
            variables = {each: f"${{var.{each}}}" for each in document.get("variable", ())}
            modules[id_] = {"source": f"./{id_}", **variables}
    variables = {each: {} for each in ("text", "image", "secret", "aether_allow_destructive", *LISTS, *MAPS)}
    root = {"terraform": required, "module": modules, "variable": variables}
    (tmp_path / "main.tf.json").write_text(json.dumps(root), "utf-8")
    terraform(tmp_path, "init", f"-plugin-dir={mirror}")
    terraform(tmp_path, "validate")
