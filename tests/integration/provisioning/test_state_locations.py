"""Real Terraform finds and locks each stack's one state. The stacks have no cloud resources."""

import json
import re
import shlex
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from doc_pages import ROOT, blocks
from interrupted_stack import COMMANDS, http_backend, write_project
from real_terraform import TIMEOUT_SECONDS, terraform
from state_server import States, serve_states

from aether_infra import synth
from aether_infra.clouds import load_config_text
from aether_infra.errors import ConfigError
from aether_infra.output.local_states import TwoStatesError
from aether_infra.provisioning.terraform_runner import open_stacks

CLUSTER = 'cluster.name = "shop"\n[cloud.digitalocean]\n'
STACKS = ("digitalocean", "digitalocean-workload")


@pytest.fixture(autouse=True)
def states(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[States]:
    if not shutil.which("terraform"):
        pytest.skip("needs terraform")
    monkeypatch.chdir(tmp_path)
    with serve_states() as server:
        yield server


def synthesize(state: str = "", output: str = "cdktf.out", *, cluster: str = "shop") -> list[Path]:
    """Synthesize both stacks, and replace their resources with one that the workload copies from the other's state."""
    synth.synthesize([load_config_text(CLUSTER.replace("shop", cluster) + state)], output)
    directories = [Path(output, "stacks", name) for name in STACKS]
    for directory in directories:
        full = json.loads((directory / "cdk.tf.json").read_bytes())
        source = full.get("data", {}).get("terraform_remote_state")
        value = "${data.terraform_remote_state.digitalocean.outputs.id}" if source else "network"
        small: dict[str, Any] = {
            "//": full["//"],
            "terraform": {"backend": full["terraform"]["backend"]},
            "resource": {"terraform_data": {"only": {"input": value}}},
            "output": {"id": {"value": "${terraform_data.only.id}"}, "cluster_name": {"value": cluster}},
        }
        if source:
            small["data"] = {"terraform_remote_state": source}
        (directory / "cdk.tf.json").write_text(json.dumps(small), "utf-8")
    return directories


def apply(stack: Path, **variables: str) -> str:
    """Run the commands that `cdktf deploy` runs."""
    terraform(stack, "init", "-input=false", **variables)
    return terraform(stack, "apply", "-input=false", "-auto-approve", **variables)


def test_the_recipe_for_gitlab_deploys_two_stacks(states: States) -> None:
    [recipe] = (each for each in blocks(ROOT / "docs/how-to/state.md", "toml") if "gitlab" in each)
    stacks = synthesize(recipe.replace("https://gitlab.com", states.url))
    for stack in stacks:
        apply(stack)
    paths = sorted(states.stored)
    assert [each.rpartition("/")[2] for each in paths] == ["shop", "shop-digitalocean-workload"]
    assert states.locks == {}
    states.locks[paths[1]] = b'{"ID": "another-job"}'
    with pytest.raises(AssertionError, match="another-job"):
        terraform(stacks[1], "plan")
    assert "No changes" in terraform(stacks[0], "plan")


def test_locks_from_the_environment_follow_each_stack(
    states: States, monkeypatch: pytest.MonkeyPatch
) -> None:
    table = f'[cloud.state]\nbackend = "http"\naddress = "{states.url}/shop"'
    variables = {
        "TF_HTTP_LOCK_ADDRESS": f"{states.url}/shop/lock",
        "TF_HTTP_UNLOCK_ADDRESS": f"{states.url}/shop/lock",
        "TF_HTTP_LOCK_METHOD": "POST",
        "TF_HTTP_UNLOCK_METHOD": "DELETE",
    }
    infrastructure, workload = synthesize(table)  # Without the variables, like 0.13.0 with them.
    apply(infrastructure, **variables)
    with pytest.raises(AssertionError, match="HTTP error: 409"):
        apply(workload, **variables)
    (workload / "errored.tfstate").unlink()

    for name, value in variables.items():
        monkeypatch.setenv(name, value)
    synthesize(table)
    apply(workload, **variables)  # Terraform does not ask for a migration.
    assert sorted(states.stored) == ["/shop", "/shop-digitalocean-workload"]


def test_another_address_still_needs_a_migration(states: States) -> None:
    table = f'[cloud.state]\nbackend = "http"\naddress = "{states.url}/'
    apply(synthesize(f'{table}old"')[0])
    with pytest.raises(AssertionError, match="Backend configuration changed"):
        apply(synthesize(f'{table}new"')[0])


def test_stages_take_turns_and_each_migrates_its_own_state(states: States) -> None:
    for stage in ("prod", "staging"):
        assert "1 added" in apply(synthesize(cluster=stage)[0])
    local = {each.name: each.read_bytes() for each in Path().glob("*.tfstate")}
    assert len(local) == 2
    stack, _ = synthesize(f'[cloud.state]\nbackend = "http"\naddress = "{states.url}/prod"', cluster="prod")
    terraform(stack, "init", "-migrate-state", "-force-copy")
    assert json.loads(states.stored["/prod"])["outputs"]["cluster_name"]["value"] == "prod"
    assert "0 added" in apply(synthesize(cluster="staging")[0])
    assert {name: Path(name).read_bytes() for name in local} == local


@pytest.mark.weekly
def test_cdktf_never_advises_a_migration_between_stages_of_one_name(states: States) -> None:
    def deploy(stage: str) -> subprocess.CompletedProcess[str]:
        stack = {"terraform": http_backend(states, stage), "resource": {"terraform_data": {stage: {}}}}
        write_project(Path(), {"shop": stack})
        command = COMMANDS["cdktf deploy"]
        return subprocess.run(command, capture_output=True, text=True, timeout=TIMEOUT_SECONDS, check=False)

    assert deploy("staging").returncode == 0
    refused = deploy("prod")
    assert (refused.returncode, "migrat" in refused.stdout + refused.stderr) == (1, False)
    reconfigure, read = map(shlex.split, re.findall(r"  \$ (.*)", refused.stdout))
    assert "init -migrate-state" in subprocess.check_output(read, text=True, timeout=TIMEOUT_SECONDS)
    subprocess.run(reconfigure, check=True, timeout=TIMEOUT_SECONDS)
    for stage in ("prod", "staging"):  # Now that both have a state, no further step is needed.
        assert deploy(stage).returncode == 0
    for stage in ("prod", "staging"):
        assert [each["name"] for each in json.loads(states.stored[f"/{stage}"])["resources"]] == [stage]


def test_cdktf_and_the_cli_take_turns_with_one_local_state() -> None:
    Path("cdktf.json").write_text('{"output": "dist/infra"}', "utf-8")
    synthesize()
    for name in STACKS:
        with open_stacks([name]) as [stack]:
            stack.plan()
            stack.apply()
    assert all("No changes" in apply(each) for each in synthesize(output="dist/infra"))

    name = "terraform.shop-digitalocean.tfstate"
    shutil.copy(name, f"dist/{name}")
    with pytest.raises(TwoStatesError) as raised:
        synthesize(output="dist/infra")
    [remedy] = (each for each in raised.value.remedies if each.purpose == f"If {name} is the right one")
    subprocess.run(["sh", "-c", *map(str, remedy.steps)], check=True, timeout=TIMEOUT_SECONDS)
    assert all("No changes" in apply(each) for each in synthesize(output="dist/infra"))
    assert not Path("dist", name).exists()


def test_the_app_of_cdktf_names_both_states(monkeypatch: pytest.MonkeyPatch) -> None:
    Path("aether.toml").write_text(CLUSTER, "utf-8")
    Path("cdktf.json").write_text('{"output": "dist/infra"}', "utf-8")
    Path("dist").mkdir()
    for directory in (".", "dist"):
        Path(directory, "terraform.shop-digitalocean.tfstate").write_text('{"resources": [{}]}', "utf-8")
    monkeypatch.setenv("CDKTF_OUTDIR", "dist/infra")
    command = [sys.executable, str(ROOT / "apps/synth.py")]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=TIMEOUT_SECONDS)
    assert done.returncode == 2
    assert re.match(r"the cluster has two states: dist/(\S+) and \1\n", done.stderr)
    assert not Path("dist/infra/stacks").exists()


@pytest.mark.parametrize(
    ("backend", "workspaces"),
    [
        ("cloud", {"prefix": "a"}),
        ("cloud", {"name": "a", "tags": ["a"]}),
        ("remote", {"tags": ["a"]}),
        ("remote", {"name": "a", "project": "a"}),
        ("remote", {"name": "a", "prefix": "a"}),
        ("remote", {}),
    ],
)
def test_terraform_rejects_the_workspaces_that_we_reject(backend: str, workspaces: dict[str, Any]) -> None:
    arguments = ", ".join(f"{name} = {json.dumps(value)}" for name, value in workspaces.items())
    table = f'[cloud.state]\nbackend = "{backend}"\norganization = "a"\nworkspaces = {{ {arguments} }}'
    with pytest.raises(ConfigError, match=r"cloud\.state\.workspaces"):
        load_config_text(CLUSTER + table)
    settings = {"hostname": "localhost:1", "organization": "a", "workspaces": workspaces}
    block = {"cloud": settings} if backend == "cloud" else {"backend": {backend: settings}}
    Path("main.tf.json").write_text(json.dumps({"terraform": block}), "utf-8")
    with pytest.raises(
        AssertionError, match=r"Extraneous JSON object property|Invalid workspaces configuration"
    ):
        terraform(Path(), "init", "-input=false")
