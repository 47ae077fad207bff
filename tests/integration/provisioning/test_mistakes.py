"""Every command that changes a cluster, crossed with every mistake, next to a bystander cluster of the same name.

Terraform, its providers, kubectl and the AWS CLI are real. In each cell, the bystander is unchanged, the state loses
nothing that still exists, and exit code 0 means that the operator's own cluster is as requested.
"""

import os
import re
import subprocess
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from itertools import count
from pathlib import Path
from threading import current_thread, main_thread
from typing import Any
from unittest.mock import patch

import application_api
import pytest
from attrs import define, field
from state_server import States, serve_states
from twin_clusters import aws_accounts, kubernetes_clusters

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.cluster.api_keys import API_KEYS, parse_api_keys
from aether_infra.operations.connection import open_access
from aether_infra.operations.restart_lock import OperationLock
from aether_infra.provisioning.terraform import run_terraform
from aether_infra.remote.tunnels import Tunnels

pytestmark = pytest.mark.timeout(4500)
DEMO = Path(__file__).parents[3] / "apps/demo"
COMMANDS = {
    "deploy": ["deploy", "--yes"],
    "restart": ["restart", "NODE"],
    "key rotate": ["key", "rotate"],
    "app deploy": ["app", "deploy", str(DEMO / "demo-hello-1.0.0.jar"), str(DEMO / "blueprint.toml")],
    "destroy": ["destroy", "--confirm", "shop"],
    "destroy --force": ["destroy", "--confirm", "shop", "--force"],
}
RELEASES = (f"release-{number:03}" for number in count())


@define
class Cluster:
    """One of the two clusters."""

    place: Any
    state_path: str
    aether: application_api.Cluster = field(init=False)
    port: int = 0

    def get(self, key: str) -> str | None:
        """Return the role of an API key, as a node does that has just started."""
        keys = parse_api_keys(self.place.keys()[API_KEYS])
        client = "VIEWER" if key == self.place.keys()["AETHER_CLIENT_KEY"] else None
        return next((each.role.name for each in keys if each.key == key), client)

    def observe(self) -> dict[str, Any]:
        place = self.place
        return {
            "nodes": place.nodes(),
            "keys": place.keys(),
            "resources": place.resources(),
            "settings": place.settings(),
            "applications": [*self.aether.jars, *self.aether.blueprints],
        }


@define
class World:
    """The operator's directory and shell, and the two clusters."""

    own: Cluster
    bystander: Cluster
    states: States
    others: list[subprocess.Popen[str]] = field(factory=list)
    """Second commands that are waiting."""

    def environment(self, cluster: Cluster) -> dict[str, str]:
        address = f"{self.states.url}{cluster.state_path}"
        return cluster.place.environment | {"STATE": address, "REGION": "us-west-2"}

    def reached(self) -> Cluster:
        """The cluster that the current credentials lead to."""
        return self.own if self.own.place.environment.items() <= os.environ.items() else self.bystander

    @property
    def unsaved(self) -> Path:
        return Path("cdktf.out/stacks", self.own.place.stack, "errored.tfstate")

    def forget_backend(self) -> None:
        """Confirm, as `init -reconfigure` does, that the directory was last used for another cluster of this name."""
        self.unsaved.with_name(".terraform").joinpath("terraform.tfstate").unlink()

    def deploy(self, cluster: Cluster) -> None:
        with patch.dict(os.environ, self.environment(cluster) | {"RELEASE": next(RELEASES)}):
            assert run(COMMANDS["deploy"]) == 0


# Each mistake lasts for its block, and yields the commands that must succeed despite it.


@contextmanager
def wrong_credentials(world: World, _: str) -> Iterator[set[str]]:
    with patch.dict(os.environ, world.bystander.place.environment):
        yield set()


@contextmanager
def wrong_region(_world: World, _: str) -> Iterator[set[str]]:
    with patch.dict(os.environ, REGION="eu-west-1"):
        yield set()


@contextmanager
def replace_state(world: World, content: bytes) -> Iterator[set[str]]:
    with patch.dict(world.states.stored, {world.own.state_path: content}):
        yield set()
        assert world.states.stored[world.own.state_path] == content


def lost_state(world: World, _: str) -> Any:
    return replace_state(world, b"")


def another_clusters_state(world: World, _: str) -> Any:
    return replace_state(world, world.states.stored[world.bystander.state_path])


@contextmanager
def leftover_target(_world: World, _: str) -> Iterator[set[str]]:
    with patch.dict(os.environ, TF_CLI_ARGS_plan="-target=terraform_data.state-owner"):
        yield {"restart", "key rotate", "app deploy"}  # They make no plan.


@contextmanager
def failed_state_write(world: World, command: str) -> Iterator[set[str]]:
    """`deploy` and `destroy` fail to save. Each command in between meets the state that they left."""
    world.states.is_writable = command not in {"deploy", "destroy"}
    yield set()
    world.states.is_writable = True
    assert world.unsaved.exists()


def push_unsaved_state(world: World) -> None:
    if world.unsaved.exists():
        run_terraform(world.unsaved.parent, "state", "push", world.unsaved.name)
        world.unsaved.unlink()


def name_stage(arguments: list[str]) -> tuple[str, ...]:
    """Name a stage after the child program that starts it, without the paths and the names of resources."""
    words = [each for each in arguments[1:] if re.fullmatch("[a-z][a-z-]*", each)]
    return (*words[:2], *(each for each in ("-destroy", "-refresh-only", "--raw") if each in str(arguments)))


@contextmanager
def second_command(world: World, command: str) -> Iterator[set[str]]:
    """Start a second command at each stage of the first. The checks before a restart's lock are one stage."""
    stages: set[tuple[str, ...]] = set()
    start, acquire, is_nested, is_locked = subprocess.Popen, OperationLock.acquire, False, False
    restarts = command in {"restart", "key rotate"}
    environment = os.environ | world.environment(world.bystander)

    def interfere() -> None:
        if restarts:
            assert run(["restart", world.own.place.node_ids[2]]) == (1 if is_locked else 0)
            return
        words = ["deploy", "--plan-only"] if command == "destroy" and not world.others else ["synth"]
        line = [sys.executable, "-m", "aether_infra.cli", *words]
        world.others.append(other := start(line, env=environment, stderr=subprocess.PIPE, text=True))
        if command == "app deploy":  # It does not use the output directory.
            assert other.wait(900) == 0
        else:
            assert other.stderr
            assert "waiting for another command" in other.stderr.readline()

    def take_lock(lock: OperationLock) -> None:
        nonlocal is_locked
        acquire(lock)
        is_locked = is_locked or not is_nested

    def popen(arguments: list[str], **options: Any) -> Any:
        nonlocal is_nested
        stage = () if restarts and not is_locked else name_stage(arguments)
        if not is_nested and stage not in stages and current_thread() is main_thread():
            stages.add(stage)
            is_nested = True
            interfere()
            is_nested = False
        return start(arguments, **options)

    with patch("subprocess.Popen", popen), patch.object(OperationLock, "acquire", take_lock):
        yield set(COMMANDS)
    assert len(stages) >= 3
    while world.others:
        with world.others.pop() as other:
            if world.others:  # One waiting command is enough to show that they continue.
                other.kill()
            else:
                errors = other.communicate(timeout=900)[1]
                assert other.returncode == 0, errors
    if command == "destroy":
        world.forget_backend()


SHARED = [lost_state, another_clusters_state, leftover_target, failed_state_write, second_command]
MISTAKES = {"aws": [wrong_credentials, wrong_region, *SHARED], "kubernetes": [wrong_credentials, *SHARED]}
"""On AWS, the wrong credentials are those of another account. On Kubernetes, they select another context."""
COMMANDS_IN_CI = {
    leftover_target: ["deploy", "destroy"],
    failed_state_write: ["deploy", "restart"],
    second_command: ["deploy"],
}
"""Despite these mistakes, commands run to their end, which is slow. CI crosses the others with all commands."""


def is_as_requested(command: str, before: dict[str, Any], after: dict[str, Any]) -> bool:
    match command.split(maxsplit=1)[0]:
        case "deploy":
            return os.environ["RELEASE"] in after["settings"] and len(after["nodes"]) == 3
        case "restart":
            return len(after["nodes"]) == 3 and after["nodes"] != before["nodes"]
        case "key":
            is_new = after["keys"]["AETHER_CLIENT_KEY"] != before["keys"]["AETHER_CLIENT_KEY"]
            return is_new and not after["nodes"] & before["nodes"]
        case "app":
            return len(after["applications"]) > len(before["applications"])
    return not (after["nodes"] or after["resources"])


def check_cell(world: World, mistake: Callable[..., Any], command: str) -> None:
    own, bystander = world.own, world.bystander
    before, untouched = own.observe(), (bystander.observe(), world.states.stored[bystander.state_path])
    words = [own.place.node_ids[0] if each == "NODE" else each for each in COMMANDS[command]]
    os.environ["RELEASE"] = next(RELEASES)
    with mistake(world, command) as must_succeed:
        code = run(words)
    after = own.observe()

    assert (bystander.observe(), world.states.stored[bystander.state_path]) == untouched
    state = world.unsaved.read_bytes() if world.unsaved.exists() else world.states.stored[own.state_path]
    assert not [each for each in after["resources"] if "volume " not in each and each not in state.decode()]
    assert (code == 0) == (command in must_succeed)
    if code == 0:
        assert is_as_requested(command, before, after)
        if command == "key rotate":  # Otherwise, the next rotation would have to retire these keys first.
            with open_access(Target().find()) as access:
                access.keys.write({API_KEYS: before["keys"][API_KEYS]})
        for stored in (own.aether.jars, own.aether.blueprints, own.aether.loaded, own.aether.config):
            stored.clear()  # so that the next `app deploy` has something to do
    elif not (mistake is failed_state_write and command in {"deploy", "destroy"}):
        assert after == before


@pytest.fixture
def world(platform: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[World]:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("aether_infra.aws.remote.access.RECREATE_SECONDS", 0)
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0.5)
    # One server responds for all nodes, so the others are listed but silent.
    monkeypatch.setattr("aether_infra.operations.node_health.ELECTION_SECONDS", 0)
    monkeypatch.setattr("aether_infra.provisioning.outcome.PAUSE_SECONDS", 1)
    monkeypatch.setenv("TF_CLI_ARGS_apply", "-parallelism=64")
    with ExitStack() as running:
        open_places = aws_accounts if platform == "aws" else kubernetes_clusters
        places = running.enter_context(open_places(tmp_path, monkeypatch))
        clusters = [Cluster(place, f"/{number}") for number, place in enumerate(places)]
        monkeypatch.setattr(application_api, "NODES", places[0].node_ids)
        for each in clusters:
            each.aether = application_api.Cluster(each, leader=places[0].node_ids[0])
            each.port = int(running.enter_context(application_api.serve(each.aether)).rpartition(":")[2])
        world = World(*clusters, running.enter_context(serve_states()))
        running.callback(lambda: [each.kill() for each in world.others])

        @contextmanager
        def open_tunnel(_: Tunnels, nodes: Any, *_rest: Any, **_options: Any) -> Iterator[Any]:
            yield next(iter(nodes)), world.reached().port, lambda: True

        monkeypatch.setattr(Tunnels, "open", open_tunnel)
        Path("aether.toml").write_text(places[0].config, "utf-8")
        running.enter_context(patch.dict(os.environ, world.environment(world.own)))
        yield world


@pytest.mark.parametrize(
    ("platform", "commands"),
    [
        pytest.param("kubernetes", COMMANDS_IN_CI, id="short"),
        *(pytest.param(each, {}, id=each, marks=pytest.mark.weekly) for each in MISTAKES),
    ],
)
def test_no_mistake_reaches_a_bystander_or_fakes_success(
    platform: str, commands: dict[Any, list[str]], world: World
) -> None:
    world.deploy(world.bystander)
    for mistake in MISTAKES[platform]:
        if not world.own.place.nodes():
            world.forget_backend()
            world.deploy(world.own)
        for command in commands.get(mistake, COMMANDS):
            print(f"=== {mistake.__name__}: {command}", file=sys.stderr)  # noqa: T201 - shown after a failure
            if command == "destroy":
                push_unsaved_state(world)
            check_cell(world, mistake, command)
        push_unsaved_state(world)
