"""No edit of `aether.tfvars` is silently ignored. Terraform is real, and the module only has an output."""

import json
import os
import shutil
from pathlib import Path
from typing import Any

import pytest
from exported_module import Module

from aether_infra.cli.export import write_module
from aether_infra.export.edits import Edits
from aether_infra.export.module_files import create_module
from aether_infra.export.module_variables import Variable, Variables
from aether_infra.export.source import SourceStack

EXPORTED = {"allowed_cidrs": ["0.0.0.0/0"], "max_nodes": 5, "image": "node:1", "protect": False, "tags": {}}
RESTRICTED = 'allowed_cidrs = ["192.0.2.0/24"]'
APPLY = "$TERRAFORM_BINARY_NAME apply"
EDITED = (
    f'\ufeff{RESTRICTED} # office\r\nmax_nodes="7"\r\nprotect = null\r\ntags = {{\r\n  cost = 1 # ours\r\n}}'
)
EDITS = {"allowed_cidrs": ["192.0.2.0/24"], "max_nodes": 7, "tags": {"cost": "1"}}
CLIS = ["terraform", "tofu", "newest"]


def export(directory: Path) -> None:
    keys = [
        Variable("image", "Image.", "node:1"),
        Variable("allowed_cidrs", "Ranges.", ("0.0.0.0/0",)),
        Variable("max_nodes", "Limit.", 5),
    ]
    variables = Variables(keys, protect=False)
    values = {name: f"${{var.{name}}}" for name in EXPORTED}
    stack = {"terraform": {"required_providers": {}}, "resource": {}, "output": {"values": {"value": values}}}
    source = SourceStack(stack, {}, [], frozenset())
    write_module(create_module(source, source.document, variables, edits=Edits.read(directory)), directory)


@pytest.fixture(params=[CLIS[0], *(pytest.param(each, marks=pytest.mark.weekly) for each in CLIS[1:])])
def module(request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Module:
    newest = Path(os.environ.get("PINNED_TOOLS", tmp_path), "bin/terraform")
    executable = shutil.which(newest if request.param == "newest" else request.param)
    monkeypatch.setenv(
        "TERRAFORM_BINARY_NAME", str(executable or pytest.skip(f"{request.param} is not installed"))
    )
    export(tmp_path / "shop")
    return Module(tmp_path / "shop")


def read_values(module: Module) -> Any:
    return json.loads((module.directory / "terraform.tfstate").read_bytes())["outputs"]["values"]["value"]


def test_an_edit_stops_the_plan_until_the_file_is_passed_or_exported(module: Module) -> None:
    (module.directory / "aether.tfvars").write_bytes(EDITED.encode())
    output = module.run(f"$TERRAFORM_BINARY_NAME validate; TF_VAR_max_nodes=9 {APPLY}", code=1)
    assert {name for name in EXPORTED if f"Your edit of {name}" in output} == EDITS.keys()
    assert "aether.tfvars" not in module.run(f"{APPLY} -var-file=aether.tfvars")
    assert read_values(module) == EXPORTED | EDITS
    for _ in range(2):
        export(module.directory)
    module.run("$TERRAFORM_BINARY_NAME plan -detailed-exitcode")
    module.run(f"TF_VAR_max_nodes=9 {APPLY}")
    assert read_values(module) == EXPORTED | EDITS | {"max_nodes": 9}


def test_removing_a_kept_edit_is_an_edit(module: Module) -> None:
    module.set("image", 'image = "node:2"')
    export(module.directory)
    module.set("image", "")
    as_script = f"TF_VAR_aether_tfvars_passed=true {APPLY} -var-file=aether.tfvars"
    assert "Your edit of image" in module.run(as_script, code=1)
    module.set("image", "image = null")
    assert "Export the module again" in module.run(as_script, code=1)
    module.set("image", "")
    export(module.directory)
    module.run(as_script)
    assert read_values(module) == EXPORTED


def test_a_callers_null_means_the_default(module: Module, tmp_path: Path) -> None:
    module.set("image", 'image = "node:2"')
    export(module.directory)
    caller = {
        "module": {"shop": {"source": "./shop", **dict.fromkeys(EXPORTED)}},
        "output": {"values": {"value": "${module.shop.values}"}},
    }
    (tmp_path / "main.tf.json").write_text(json.dumps(caller), "utf-8")
    root = Module(tmp_path)
    root.run(f"$TERRAFORM_BINARY_NAME init; {APPLY}")
    assert read_values(root) == EXPORTED | {"image": "node:2"}


def test_a_null_in_the_file_takes_effect_with_the_next_export(module: Module) -> None:
    module.set("max_nodes", "max_nodes = null # none")
    assert "Your edit of max_nodes" in module.run(f"{APPLY} -var-file=aether.tfvars", code=1)
    export(module.directory)
    module.run(APPLY)
    assert read_values(module) == EXPORTED | {"max_nodes": None}


def test_a_misspelled_name_gives_a_warning(module: Module) -> None:
    module.set("imgae", 'imgae = "node:2"')
    assert "aether.tfvars sets a name other than image," in module.run(APPLY)


@pytest.mark.parametrize("module", CLIS, indirect=True)
@pytest.mark.parametrize("change", ["true", "echo max_nodes=9 >aether.tfvars", "rm aether.tfvars"])
def test_a_saved_plan_applies_its_own_values_in_another_checkout(module: Module, change: str) -> None:
    (module.directory / "team.tf").write_text(
        'resource "terraform_data" "it" { input = var.max_nodes }', "utf-8"
    )
    clone = module.clone()
    (module.directory / "aether.tfvars").write_bytes(EDITED.encode())
    module.run(f'$TERRAFORM_BINARY_NAME plan -var-file=aether.tfvars -out="{clone.directory}/plan"')
    assert "aether.tfvars" not in clone.run(f"{change}; {APPLY} plan")
    assert read_values(clone) == EXPORTED | EDITS
    assert "input = 7" in clone.run("$TERRAFORM_BINARY_NAME show")


def test_a_child_module_gets_an_edit(module: Module, tmp_path: Path) -> None:
    module.set("allowed_cidrs", RESTRICTED)
    caller = {
        "module": {"shop": {"source": "./shop", "max_nodes": 9}},
        "output": {"values": {"value": "${module.shop.values}"}},
    }
    (tmp_path / "main.tf.json").write_text(json.dumps(caller), "utf-8")
    root = Module(tmp_path)
    root.run("$TERRAFORM_BINARY_NAME init")
    assert "Export the module again" in root.run(APPLY, code=1)
    export(module.directory)
    root.run(APPLY)
    assert read_values(root) == EXPORTED | {"allowed_cidrs": ["192.0.2.0/24"], "max_nodes": 9}


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("allowed_cidrs = []", "length must be at least 1"),
        ('allowed_cidrs = "192.0.2.0/24"', "list of string"),
        ("allowed_cidrs = [", "decode_tfvars"),
        ("protect = true", "This module has no guards"),
    ],
)
def test_an_invalid_file_stops_the_plan(module: Module, text: str, message: str) -> None:
    (module.directory / "aether.tfvars").write_text(text, "utf-8")
    output = module.run(APPLY, code=1)
    if "Your edit of" in output:
        output = module.run(f"{APPLY} -var-file=aether.tfvars", code=1)
    assert message in output


def test_a_missing_file_stops_the_plan(module: Module) -> None:
    assert "An empty file gives the exported values" in module.run(f"rm aether.tfvars; {APPLY}", code=1)
    module.run(f"touch aether.tfvars; {APPLY}")
    assert read_values(module) == EXPORTED
