"""Reading states and switching backends, with real Terraform and its built-in resources."""

import json
import os
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from state_server import States, serve_states

from aether_infra.errors import CommandError
from aether_infra.output.directory import stack_directory
from aether_infra.provisioning.provider_queries import read_data_sources, read_while_planning
from aether_infra.provisioning.state_reader import fetch_state, parse_state
from aether_infra.provisioning.terraform_runner import open_stacks
from aether_infra.remote.executables import AccessError

LOCAL = {"backend": {"local": {"path": "../../../shop.tfstate"}}}
ENCRYPTION = """
key_provider "pbkdf2" "test" { passphrase = "a passphrase for this test" }
method "aes_gcm" "test" { keys = key_provider.pbkdf2.test }
state { method = method.aes_gcm.test }
"""


@pytest.fixture(autouse=True)
def states(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[States]:
    if not shutil.which("terraform"):
        pytest.skip("needs terraform")
    monkeypatch.chdir(tmp_path)
    with serve_states() as server:
        yield server


def deploy(backend: dict[str, Any], resource: str, name: str = "aws") -> None:
    stack_directory(name).mkdir(parents=True, exist_ok=True)
    document = {"terraform": backend, "resource": {"terraform_data": {resource: {}}}}
    (stack_directory(name) / "cdk.tf.json").write_text(json.dumps(document), "utf-8")
    with open_stacks([name]) as [stack]:
        stack.plan()
        stack.apply()
        assert list(stack.read_state()) == [f"terraform_data.{resource}"]


def read(backend: dict[str, Any]) -> list[str]:
    return [each.name for each in parse_state(fetch_state(stack_directory("aws"), backend), "aws").resources]


def http(states: States, path: str) -> dict[str, Any]:
    return {"backend": {"http": {"address": f"{states.url}/{path}"}}}


def test_a_directory_that_another_stage_uses_never_supplies_the_state(states: States) -> None:
    staging, production = http(states, "staging"), http(states, "production")
    deploy(staging, "staging")
    assert read(production) == []
    with pytest.raises(CommandError, match="the new one is empty"):
        deploy(production, "production")
    deploy(production, "production", "elsewhere")
    deploy(production, "production")  # A migration would now overwrite a state, so it is not advised.
    assert (read(staging), read(production)) == (["staging"], ["production"])


def test_force_copy_moves_a_state_but_never_overwrites_one(
    states: States, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TF_CLI_ARGS_init", "-backend=true -migrate-state -force-copy")
    deploy(http(states, "taken"), "other", "elsewhere")
    deploy(LOCAL, "network")
    for path, expected in (("empty", ["network"]), ("taken", ["other"])):
        document = json.dumps({"terraform": http(states, path)})
        (stack_directory("aws") / "cdk.tf.json").write_text(document, "utf-8")
        with open_stacks(["aws"]):
            assert read(http(states, path)) == expected


def test_a_backend_in_an_override_file_has_the_state(states: States) -> None:
    stack_directory("aws").mkdir(parents=True)
    override = f'terraform {{\n  backend "http" {{\n    address = "{states.url}/shop"\n  }}\n}}\n'
    (stack_directory("aws") / "backend_override.tf").write_text(override, "utf-8")
    deploy(LOCAL, "network")
    assert read(LOCAL) == ["network"]
    stored = dict(states.stored)
    with open_stacks(["aws"]) as [stack]:
        source = {"backend": "http", "config": {"address": f"{states.url}/shop"}}
        assert read_data_sources(stack, {"terraform_remote_state": source})["terraform_remote_state"]
    assert states.stored == stored
    assert not Path("shop.tfstate").exists()


def test_one_run_both_plans_and_reads_data_sources(states: States, monkeypatch: pytest.MonkeyPatch) -> None:
    deploy(http(states, "shop"), "network")
    source = {"backend": "http", "config": {"address": f"{states.url}/shop"}, "defaults": {"a": "b"}}
    with open_stacks(["aws"]) as [stack]:
        [found] = read_while_planning(stack, {"terraform_remote_state": source})["terraform_remote_state"]
        monkeypatch.setenv("TERRAFORM_BINARY_NAME", "not-needed-again")
        assert [each.change.actions for each in stack.plan().resource_changes] == [("no-op",)]
    assert found["outputs"] == {"a": "b"}


def test_stacks_share_an_absolute_data_directory(
    states: States, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TF_DATA_DIR", str(tmp_path / "data"))
    deploy(http(states, "infrastructure"), "network")
    deploy(http(states, "workload"), "pods", "aws-workload")
    assert read(http(states, "infrastructure")) == ["network"]
    assert len(list((tmp_path / "data").iterdir())) == 2


def test_a_wrapper_may_print_its_own_lines(
    states: States, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    wrapper = tmp_path / "terraform"
    wrapper.write_text(
        f'#!/bin/sh\necho "{{ci}} $*"\n{shutil.which("terraform")} "$@" || exit\necho done\n', "utf-8"
    )
    wrapper.chmod(0o700)
    monkeypatch.setenv("PATH", f"{tmp_path}{os.pathsep}{os.environ['PATH']}")
    assert read(http(states, "shop")) == []
    deploy(http(states, "shop"), "network")
    assert read(http(states, "shop")) == ["network"]


def test_an_encrypted_state_is_decrypted_or_called_encrypted(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("TERRAFORM_BINARY_NAME", shutil.which("tofu") or pytest.skip("needs tofu"))
    monkeypatch.setenv("TF_ENCRYPTION", ENCRYPTION)
    deploy(LOCAL, "network")
    assert "encrypted_data" in Path("shop.tfstate").read_text("utf-8")
    shutil.rmtree("cdktf.out")
    assert read(LOCAL) == ["network"]
    monkeypatch.delenv("TF_ENCRYPTION")
    with pytest.raises(AccessError, match="the state of aws is encrypted"):
        read(LOCAL)


@pytest.mark.parametrize("variable", ["TF_WORKSPACE", "TF_ENCRYPTION", "TF_DATA_DIR"])
def test_data_sources_are_read_without_the_state(
    variable: str, states: States, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    if variable == "TF_ENCRYPTION":
        monkeypatch.setenv("TERRAFORM_BINARY_NAME", shutil.which("tofu") or pytest.skip("needs tofu"))
    deploy(http(states, "shop"), "network")
    stored = dict(states.stored)
    with open_stacks(["aws"]) as [stack]:
        values = {"TF_WORKSPACE": "blue", "TF_ENCRYPTION": ENCRYPTION, "TF_DATA_DIR": str(tmp_path / "data")}
        monkeypatch.setenv(variable, values[variable])
        source = {"backend": "http", "config": {"address": f"{states.url}/shop"}, "defaults": {"a": "b"}}
        [found] = read_data_sources(stack, {"terraform_remote_state": source})["terraform_remote_state"]
    assert found["outputs"]["value"] == {"a": "b"}
    assert states.stored == stored
