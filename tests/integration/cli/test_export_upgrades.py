"""A module that an earlier release exported keeps its values, and those of a team's own files. Terraform is real."""

from __future__ import annotations

import json
import sys
from pathlib import Path

import pytest
from exported_module import Module
from previous_release import NO_HISTORY, extract_release, has_release
from real_terraform import find_mirror

from aether_infra.cli.main import run

EXPORT = ["export", "-o", "shop"]
RESOURCE = 'resource "terraform_data" "team" { input = [%s] }\n'
IS_UNCHANGED = "terraform plan -target=terraform_data.team -detailed-exitcode"


@pytest.fixture
def module(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Module:
    find_mirror("hashicorp/kubernetes")
    monkeypatch.chdir(tmp_path)
    Path("aether.toml").write_text('cloud.image = "node:1"\ncloud.kubernetes.context = "shop"', "utf-8")
    return Module(tmp_path / "shop")


def export_with(release: str) -> None:
    if not has_release(release):
        pytest.skip(NO_HISTORY)
    extract_release(release, Path.cwd(), "constructs")
    Module(Path.cwd()).run(f'PYTHONPATH=constructs "{sys.executable}" -m aether_infra.cli {" ".join(EXPORT)}')


def apply_with_an_edit(module: Module) -> list[object]:
    """Return the input of the team's resource."""
    module.set("image", 'image = "node:2"')
    module.run("terraform init; terraform apply -var-file=aether.tfvars -target=terraform_data.team")
    [resource] = json.loads(next(Path().glob("*.tfstate")).read_bytes())["resources"]
    return resource["instances"][0]["attributes"]["input"]["value"]


def test_the_variables_and_own_locals_of_0_10_0_keep_their_values(module: Module) -> None:
    export_with("0.10.0")
    text = 'locals { tags = "ours" }\n' + RESOURCE % "var.protect, var.image, local.tags"
    Path("shop/values.tf").write_text(text, "utf-8")
    assert apply_with_an_edit(module) == [True, "node:2", "ours"]
    assert run(EXPORT) == 0
    module.run(f"terraform init -upgrade; {IS_UNCHANGED}")


def test_0_11_0_keeps_its_form_until_the_team_switches(
    module: Module, capsys: pytest.CaptureFixture[str]
) -> None:
    export_with("0.11.0")
    team, values = Path("shop/team.tf"), Path("shop/values.tf")
    original = RESOURCE % "local.protect, local.image" + "locals { guarded = var.protect }\n"
    team.write_text(original, "utf-8")
    assert apply_with_an_edit(module) == [True, "node:2"]
    before = values.read_bytes()
    assert run(EXPORT) == 0
    warnings = capsys.readouterr().err
    assert "team.tf uses var.protect" in warnings
    assert "saved plan" in warnings
    assert values.read_bytes() == before
    module.run(f"terraform init -upgrade; {IS_UNCHANGED}")

    team.write_text(original.replace("local.", "var."), "utf-8")
    Module(Path.cwd()).run(warnings.rpartition("$ ")[2])
    assert run(EXPORT) == 0
    assert "0.11.0" not in capsys.readouterr().err
    module.run(IS_UNCHANGED)

    team.write_text(original, "utf-8")
    export_with("0.11.0")
    module.run(f"rm aether-tfvars.tf; terraform init -upgrade; {IS_UNCHANGED}")
