"""A blocked destroy deletes nothing, and its error says what to do."""

import json
import shutil
import subprocess
from pathlib import Path

import pytest
from cdktf import App, LocalBackend, TerraformStack, Testing
from real_terraform import TIMEOUT_SECONDS, terraform_environment

from aether_infra.terraform import destroy_guard
from aether_infra.terraform.builtin import DataResource
from aether_infra.terraform.protection import add_protection


@pytest.mark.parametrize("name", ["terraform", pytest.param("tofu", marks=pytest.mark.weekly)])
def test_a_destroy_needs_a_deployment_without_protection(
    name: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    executable = shutil.which(name) or pytest.skip(f"{name} is not installed")
    monkeypatch.setattr(destroy_guard, "has_role", lambda *_: True)
    state = tmp_path / "state"

    def run(command: str, *, protect: bool, code: int = 0) -> str:
        stack = TerraformStack(App(), "shop")
        LocalBackend(stack, path=str(state))
        DataResource(stack, "logs")
        for id_ in ("data", "node"):
            add_protection(DataResource(stack, id_), protect=protect)
        (tmp_path / "main.tf.json").write_text(Testing.synth(stack), "utf-8")
        done = subprocess.run(
            [executable, *command.split(), "-no-color"],
            cwd=tmp_path,
            env=terraform_environment(),
            capture_output=True,
            text=True,
            check=False,
            timeout=TIMEOUT_SECONDS,
        )
        assert done.returncode == code, done.stderr
        return " ".join(done.stderr.split())

    def list_resources() -> set[str]:
        return {each["name"] for each in json.loads(state.read_bytes())["resources"]}

    run("init", protect=True)
    run("apply -auto-approve", protect=True)
    deployed = list_resources()
    error = run("destroy -auto-approve", protect=True, code=1)
    assert error.count("Error:") == 1
    assert "set protect to false and deploy first" in error
    for _ in range(2):
        assert "Deploy once with protect set to false" in run("destroy -auto-approve", protect=False, code=1)
        assert list_resources() == deployed
    run("apply -auto-approve", protect=False)
    run("destroy -auto-approve", protect=False)
    assert list_resources() == set()
