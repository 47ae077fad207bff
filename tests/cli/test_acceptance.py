"""`tools/acceptance.py` against fake nodes and a fake AWS CLI. An integration test covers its Terraform steps."""

import tomllib
from collections.abc import Sequence
from pathlib import Path

import acceptance
import cloud_cli
import pytest
from click.testing import CliRunner, Result
from deployed_cluster import CASES, TASKS, Deployment, task

from aether_infra.cli.main import run
from aether_infra.clouds import load_config

NAME = "accept-000000"


def run_acceptance(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, answer: str
) -> tuple[Result, list[str]]:
    """Run the tool with `deploy` and `destroy` replaced. Returns its result and the commands that it ran."""
    commands: list[str] = []

    def fake_run(arguments: Sequence[str]) -> int:
        commands.append(arguments[0])
        if arguments[0] == "deploy":
            _, outputs, resources, answers = CASES["aws"]
            tasks, then = {each["group"]: each for each in TASKS}, []
            for node in ("node-2", "node-3", "node-1"):  # the leader restarts last
                tasks[f"service:shop-{node}"] = task(node, 10 + len(then))
                then.append(
                    ["aws ecs update-service", {"aws ecs describe-tasks": {"tasks": [*tasks.values()]}}]
                )
            port = int(deployed.url.rpartition(":")[2])
            cloud_cli.install(
                deployed.bin, answers | {"port": port, "aws ecs update-service": {}, "then": then}
            )
            deployed.write_state("aws", outputs | {"application_url": deployed.url}, resources)
            for old in (deployed.bin / "answers.json", Path("terraform.shop-aws.tfstate")):
                old.with_name(old.name.replace("shop", NAME)).write_text(
                    old.read_text("utf-8").replace("shop", NAME), "utf-8"
                )
        return 0 if arguments[0] in {"deploy", "destroy"} else run(arguments)

    monkeypatch.setattr(acceptance, "run", fake_run)
    monkeypatch.setattr(acceptance, "PAUSE_SECONDS", 0)
    monkeypatch.setattr(acceptance.secrets, "token_hex", lambda size: "00" * size)
    monkeypatch.setattr("aether_infra.applications.session.POLL_SECONDS", 0)
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    return CliRunner().invoke(acceptance.main, ["--cloud", "aws", "--directory", "."], input=answer), commands


@pytest.mark.further
def test_the_demo_is_checked_before_and_after_a_restart(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    result, commands = run_acceptance(deployed, monkeypatch, "y\n")
    assert result.exit_code == 0, result.output
    assert commands == ["init", "deploy", "status", "app", "key", "restart", "status", "destroy"]
    assert len(deployed.calls("aws ecs update-service")) == 3
    example = tomllib.loads((acceptance.EXAMPLES / "aws.toml").read_text("utf-8"))
    example["cloud"]["aws"]["plain_http"] = True
    assert tomllib.loads(Path("aether.toml").read_text("utf-8"))["cloud"] == example["cloud"]


def test_nothing_is_deployed_without_confirmation(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    result, commands = run_acceptance(deployed, monkeypatch, "n\n")
    assert (result.exit_code, commands) == (1, ["init"])


def test_an_error_response_fails_the_check(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(acceptance, "RESPONSE_SECONDS", 0.1)
    with pytest.raises(acceptance.click.ClickException, match="the demo does not respond"):
        acceptance.check_responses(deployed.url, "wrong-key")


@pytest.mark.usefixtures("deployed")
@pytest.mark.parametrize("cloud", ["azure", "digitalocean", "gcp", "kubernetes", "oracle"])
def test_the_operators_cidr_replaces_that_of_the_example(cloud: str) -> None:
    acceptance.write_config(cloud, cloud, NAME, ["--admin-cidr", "203.0.113.9/32"] * (cloud != "kubernetes"))
    config = load_config("aether.toml")
    assert (config.cluster.name, config.kubernetes.namespace) == (NAME, NAME)
    assert cloud == "kubernetes" or list(config.section(cloud).authorized_cidrs) == ["203.0.113.9/32"]
