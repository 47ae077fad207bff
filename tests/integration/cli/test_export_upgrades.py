"""A module that an earlier release exported keeps its values, and those of a team's own files. Terraform is real."""

import json
import re
import sys
from pathlib import Path

import pytest
from exported_module import Module
from previous_release import NO_HISTORY, PREVIOUS, extract_release, has_release
from real_terraform import find_mirror

from aether_infra.bundle.archive import pack_bundle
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


@pytest.mark.parametrize("release", ["0.10.0", PREVIOUS])
def test_the_variables_and_own_locals_keep_their_values(module: Module, release: str) -> None:
    export_with(release)
    text = 'locals { tags = "ours" }\n' + RESOURCE % "var.protect, var.image, local.tags"
    Path("shop/values.tf").write_text(text, "utf-8")
    assert apply_with_an_edit(module) == [True, "node:2", "ours"]
    assert run(EXPORT) == 0
    module.run(f"terraform init -upgrade; {IS_UNCHANGED}")


def test_the_bundle_replaces_the_script_files_and_moves_with_the_module(module: Module) -> None:
    export_with("0.14.0")
    files = module.directory / "files"
    supervisors = [path for path in files.iterdir() if b"AETHER_INFRA_ENVIRONMENT=" in path.read_bytes()]
    assert supervisors
    (files / "notes.txt").write_text("ours", "utf-8")
    assert run(EXPORT) == 0
    assert not [path for path in supervisors if path.exists()]
    assert (files / "notes.txt").read_text("utf-8") == "ours"

    moved = Module(module.directory.rename("moved").resolve())
    assert (moved.directory / "files/bundle.tar").read_bytes() == pack_bundle()
    moved.run("terraform init; terraform validate")  # That reads the file.


def test_the_form_of_0_11_0_is_rejected_until_the_team_switches(
    module: Module, capsys: pytest.CaptureFixture[str]
) -> None:
    export_with("0.11.0")
    team = Path("shop/team.tf")
    team.write_text(RESOURCE % "local.protect, local.image", "utf-8")
    assert apply_with_an_edit(module) == [True, "node:2"]
    before = {path: path.read_bytes() for path in Path("shop").iterdir() if path.is_file()}
    assert run(EXPORT) != 0
    assert "replace local.NAME with var.NAME" in capsys.readouterr().err
    assert {path: path.read_bytes() for path in before} == before

    team.write_text(RESOURCE % "var.protect, var.image", "utf-8")
    Path("shop/values.tf").unlink()
    assert run(EXPORT) == 0
    assert 'kept your image = "node:2"' in capsys.readouterr().err
    module.run(f"terraform init -upgrade; {IS_UNCHANGED}")


def test_an_edit_of_a_variable_that_needs_workers_is_reported(
    module: Module, capsys: pytest.CaptureFixture[str]
) -> None:
    """Up to 0.14.0, a file without a worker key had the variables `min_nodes` and `max_nodes`."""
    config = Path("aether.toml")
    config.write_text('cloud.image = "node:1"\ncloud.aws.region = "us-west-2"\n', "utf-8")
    export_with("0.14.0")
    module.set("max_nodes", "max_nodes = 12")
    assert run(EXPORT) == 0
    notes = capsys.readouterr().err
    assert "removed min_nodes" in notes
    assert "your max_nodes = 12 has no effect" in notes

    config.write_text(config.read_text("utf-8") + "cloud.aws.max_nodes = 12\n", "utf-8")
    assert run(EXPORT) == 0
    assert "max_nodes" not in capsys.readouterr().err
    assert "var.max_nodes" in Path("shop/main.tf").read_text("utf-8")
    assert re.search(r"(?m)^max_nodes += 12$", Path("shop/aether.tfvars").read_text("utf-8"))
