"""`restart` and `key rotate`, against a model of nodes that read their keys when they start."""

import shlex
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, nullcontext, suppress
from itertools import groupby
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import pytest
from attrs import evolve
from runtime_supervisors import SupervisedCluster

from aether_infra.cli import key, restart
from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, RELEASES
from aether_infra.cluster.api_keys import API_KEY, API_KEYS, CLIENT_KEY, generated_values, parse_api_keys
from aether_infra.cluster.dialects import ALPHA
from aether_infra.operations import key_rotation, node_health, rolling_restart
from aether_infra.operations.restart_lock import EXPIRY_SECONDS, LockRecord, Progress
from aether_infra.remote.access import ClusterAccess
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.executables import AccessError, ExecutableError
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.management_api import ApiError, ManagementApi

CORE = ["node-1", "node-2", "node-3"]


class Model:
    """A fake cluster. After every change, it checks that the keys in use work on every node."""

    def __init__(self) -> None:
        self.cluster = DeployedCluster(
            name="shop",
            cloud="aws",
            compute="ec2",
            release=DEFAULT_RELEASE,
            core_nodes=3,
            management_port=8080,
            outputs={"worker_mode": "standalone"},
        )
        self.store = generated_values(operator_key="admin", service_key="service", cluster_key="x") | {
            CLIENT_KEY: "client"
        }
        self.running = {name: dict(self.store) for name in (*CORE, "worker-1")}
        self.down: set[str] = set()
        self.pending: set[str] = set()
        """The nodes that the platform reports as not ready."""
        self.restarts: list[str] = []
        self.in_use = {"admin", "client"}
        self.steps_left = -1
        self.reloads = True
        self.lock = ""
        self.unreachable: set[str] = set()
        self.boot_queries = 0
        """How many queries of the status a restarted node misses, although the platform reports it as ready."""
        self.booting: dict[str, int] = {}

    def access(self) -> ClusterAccess:
        """Assemble the parts that a rollout uses."""
        model: Any = self
        keys: Any = SimpleNamespace(read=self.read_variable, write=self.write_keys)
        lock: Any = SimpleNamespace(read=self.read_lock, write=self.write_lock, settle_seconds=0)
        unused: Any = None
        return ClusterAccess(
            cluster=self.cluster,
            identity=unused,
            keys=keys,
            lock=lock,
            nodes=model,
            restarter=model,
            logs=unused,
            tunnels=unused,
            manager_workers=unused,
            place="a model",
        )

    def accepted(self, node: str) -> set[str]:
        variables = self.running[node]
        return {each.key for each in parse_api_keys(variables[API_KEYS])} | {
            variables[API_KEY],
            variables[CLIENT_KEY],
        }

    def step(self) -> None:
        printed = {self.store[CLIENT_KEY], parse_api_keys(self.store[API_KEYS])[0].key}
        between_nodes = {variables[API_KEY] for variables in self.running.values()}
        assert all(self.in_use | printed | between_nodes <= self.accepted(node) for node in self.running)
        self.steps_left -= 1
        if self.steps_left == 0:
            raise AccessError("the connection was lost")

    def read_variable(self, name: str) -> str:
        return self.store[name]

    def write_keys(self, values: Mapping[str, str]) -> None:
        self.store |= values
        self.step()

    def read_lock(self) -> tuple[str, str]:
        return self.lock, ""

    def write_lock(self, record: str, _version: str) -> None:
        self.lock = record

    def check_reach(self, node: PlatformNode) -> None:
        if node.name in self.unreachable:
            raise AccessError("no route")

    def force_restart(self, node: PlatformNode) -> None:
        self.restart(node)

    def find(self, *roles: str) -> list[PlatformNode]:
        nodes = [
            PlatformNode("core" if name in CORE else "worker", name, name) for name in sorted(self.running)
        ]
        nodes = [node.down("Pending") if node.name in self.pending else node for node in nodes]
        return [node for node in nodes if node.role in roles]

    def restart(self, node: PlatformNode) -> None:
        assert not any(self.booting.values()), "another node has not rejoined"
        self.booting[node.name] = self.boot_queries
        self.restarts.append(node.name)
        self.down.discard(node.name)
        self.pending.discard(node.name)
        if self.reloads:
            self.running[node.name] = dict(self.store)
        self.step()

    @contextmanager
    def open_api(self, _: object, value: str) -> Iterator[ManagementApi]:
        if not all(value in self.accepted(node) for node in CORE):
            raise ApiError("wrong key", 403)
        yield ManagementApi("http://model", value, ALPHA)

    def read_views(self, api: ManagementApi, _: object) -> list[Any]:
        view = node_health.read_membership(api)
        return [evolve(view, observer=name) for name in view.connected_core]

    def fetch(self, path: str) -> Any:
        if path == ALPHA.routes.topology:
            return {"coreNodes": CORE}
        if path == ALPHA.routes.config_overrides:
            serving = (name for name in self.running.keys() - CORE - self.down if not self.booting.get(name))
            return {f"aether-infra.worker.{name}": "- serving 0;;;" for name in serving}
        if path != ALPHA.routes.status:
            raise ApiError(f"{path} not found", 404)
        nodes = [{"id": name} for name in CORE if name not in self.down and not self.booting.get(name)]
        self.booting = {name: left - 1 for name, left in self.booting.items() if left}
        return {"nodeId": "node-1", "cluster": {"leaderId": "node-1", "nodes": nodes}}


@pytest.fixture
def model(monkeypatch: pytest.MonkeyPatch) -> Model:
    found = Model()
    monkeypatch.setattr(Target, "find", lambda _: found.cluster)
    monkeypatch.setattr(ManagementApi, "fetch", found.fetch)
    for module in (key, restart):
        monkeypatch.setattr(module, "open_access", lambda _: nullcontext(found.access()))
    for module in (key_rotation, node_health):
        monkeypatch.setattr(module, "open_api", found.open_api)
    monkeypatch.setattr(node_health, "read_views", found.read_views)
    monkeypatch.setattr(rolling_restart, "QUORUM_SECONDS", 0)
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0)
    monkeypatch.delenv("AETHER_API_KEY", raising=False)
    return found


def follow_remedy(capsys: pytest.CaptureFixture[str], index: int = 0) -> int:
    """Run one of the commands that the last error has printed."""
    lines = capsys.readouterr().err.rpartition("error: ")[2].splitlines()
    _prompt, _program, *arguments = shlex.split([line for line in lines if line.startswith("  $ ")][index])
    return run(arguments)


def test_a_node_that_is_down_restarts_first_and_the_leader_last(model: Model) -> None:
    model.down = {"node-3"}
    assert run(["restart", "--all"]) == 0
    assert model.restarts == ["node-3", "node-2", "node-1", "worker-1"]


def test_a_restart_never_loses_the_quorum(model: Model, capsys: pytest.CaptureFixture[str]) -> None:
    model.down = {"node-3"}
    assert run(["restart", "node-2"]) == 1
    assert "node-2 was not restarted: node-3 is down" in capsys.readouterr().err
    assert model.restarts == []
    assert run(["restart", "node-2", "--force"]) == 0
    assert model.restarts == ["node-2"]


@pytest.mark.parametrize("arguments", [[], ["node-1", "--all"], ["node-9"]])
def test_restart_needs_one_existing_node_or_all(arguments: list[str], model: Model) -> None:
    assert run(["restart", *arguments]) == 2
    assert model.restarts == []


@pytest.mark.parametrize("interrupted_at", range(-1, 11))
def test_keys_in_use_work_on_every_node_at_every_step(interrupted_at: int, model: Model) -> None:
    for command in ("rotate", "retire"):
        model.steps_left = interrupted_at
        if run(["key", command]):
            assert model.steps_left == 0
            run(["key", command])
        model.in_use = {model.store[CLIENT_KEY], parse_api_keys(model.store[API_KEYS])[0].key}
    new = model.in_use | {model.store[API_KEY]}
    assert not new & {"admin", "service", "client"}
    assert [model.accepted(node) for node in model.running] == [new] * 4


COMMANDS = ["restart --all", "restart node-2", "key rotate", "key retire"]


@pytest.mark.parametrize("command", COMMANDS)
def test_nothing_changes_unless_every_node_can_be_reached(
    command: str, model: Model, capsys: pytest.CaptureFixture[str]
) -> None:
    model.unreachable, before = {"node-2"}, dict(model.store)
    assert run(command.split()) == 1
    assert "node-2: no route" in capsys.readouterr().err
    assert (model.store, model.restarts, model.lock) == (before, [], "")


def test_a_worker_that_is_still_booting_is_awaited(model: Model, monkeypatch: pytest.MonkeyPatch) -> None:
    attempts, restart_node = [], model.restart

    def restart_and_scale_out(node: PlatformNode) -> None:
        assert node.name != "worker-0" or len(attempts) > 2
        model.running.setdefault("worker-0", dict(model.store))
        restart_node(node)

    def check_reach(node: PlatformNode) -> None:
        if node.name == "worker-0":
            attempts.append(node)
            if len(attempts) <= 2:
                raise AccessError("InvalidInstanceId")

    monkeypatch.setattr(model, "restart", restart_and_scale_out)
    monkeypatch.setattr(model, "check_reach", check_reach)
    assert run(["restart", "--all"]) == 0
    assert model.restarts[3:] == ["worker-0", "worker-1"]


@pytest.mark.parametrize("arguments", ["--all", "node-2", "worker-1"])
def test_a_restart_waits_until_aether_lists_the_node(arguments: str, model: Model) -> None:
    model.boot_queries = 4
    assert run(["restart", arguments]) == 0
    assert model.restarts
    assert not any(model.booting.values())


@pytest.mark.parametrize("interrupted_at", range(1, 12))
@pytest.mark.parametrize(("command", "rounds"), [("restart --all", 1), ("key rotate", 1), ("key retire", 2)])
def test_a_rerun_repeats_at_most_the_interrupted_node(
    command: str, rounds: int, interrupted_at: int, model: Model
) -> None:
    model.running["worker-2"] = dict(model.store)
    if command == "key retire":
        assert run(["key", "rotate"]) == 0
        model.in_use, model.restarts = set(), []
    model.steps_left = interrupted_at
    if run(command.split()):
        run(command.split())
    assert [name for name, _ in groupby(model.restarts)] == [
        *CORE[1:],
        CORE[0],
        "worker-1",
        "worker-2",
    ] * rounds


def test_a_resumed_restart_repeats_a_node_that_is_down_again(model: Model) -> None:
    model.steps_left = 3
    assert run(["restart", "--all"]) == 1
    model.down, model.restarts = {"node-2"}, []
    assert run(["restart", "--all"]) == 0
    assert (model.restarts, model.lock) == (["node-2", "node-1", "worker-1"], "")


@pytest.mark.parametrize(("age", "options"), [(2 * rolling_restart.RESUME_SECONDS, []), (0, ["--force"])])
def test_an_old_or_forced_restart_starts_over(age: int, options: list[str], model: Model) -> None:
    then = int(time.time()) - age
    model.lock = str(LockRecord(then, progress=Progress("all", then, frozenset("123"), "worker-1")))
    assert run(["restart", "node-2"]) == 0  # which takes the lock, but does not advance the record
    model.restarts = []
    assert run(["restart", "--all", *options]) == 0
    assert sorted(model.restarts) == [*CORE, "worker-1"]


@pytest.mark.parametrize("second", [*COMMANDS, "restart --all --force"])
def test_a_second_command_is_rejected_at_every_step_of_the_first(
    second: str, model: Model, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    codes = []
    monkeypatch.setattr(model, "step", lambda: codes.append(run(second.split())))
    assert run(["key", "rotate"]) == 0
    assert (codes, len(model.restarts)) == ([1] * 7, 4)
    assert capsys.readouterr().err.count("is restarting nodes of shop") == 7


def test_the_lock_of_a_dead_command_expires(model: Model, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("aether_infra.operations.restart_lock.WATCH_SECONDS", 0)
    model.lock = str(LockRecord(int(time.time()) - EXPIRY_SECONDS - 1, "dead", "ci@runner"))
    assert run(["restart", "node-2"]) == 0


def test_a_command_that_has_lost_its_lock_stops(model: Model, monkeypatch: pytest.MonkeyPatch) -> None:
    other = str(LockRecord(int(time.time()), "other", "ci@runner"))
    monkeypatch.setattr(model, "step", lambda: model.write_lock(other, ""))
    assert run(["restart", "--all"]) == 1
    assert (model.restarts, model.lock) == (["node-2"], other)


def test_only_force_continues_if_the_lock_is_unreachable(
    model: Model, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(
        model, "write_lock", Mock(side_effect=ExecutableError("aws failed", "Could not connect"))
    )
    assert (run(["restart", "node-2"]), model.restarts) == (1, [])
    assert (run(["restart", "node-2", "--force"]), model.restarts) == (0, ["node-2"])


def test_an_interrupted_restart_releases_the_lock_and_says_how_to_continue(
    model: Model, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(model, "step", Mock(side_effect=[None, KeyboardInterrupt]))
    assert run(["restart", "--all"]) == 1
    assert capsys.readouterr().err.endswith("To continue, run the command again\n")
    record = LockRecord.parse(model.lock)
    assert (record.token, record.progress.done) == ("", {"2"})


def test_a_second_rotation_is_rejected_until_the_old_keys_are_retired(model: Model) -> None:
    assert run(["key", "rotate"]) == 0
    before = dict(model.store)
    assert run(["key", "rotate"]) == 1
    assert model.store == before


def test_keys_that_the_nodes_did_not_load_are_not_published(model: Model) -> None:
    model.reloads = False
    assert run(["key", "rotate"]) == 1
    assert model.store[CLIENT_KEY] == "client"


def test_only_generated_keys_are_rotated(model: Model) -> None:
    model.cluster, before = evolve(model.cluster, secrets={API_KEYS: "mine"}), dict(model.store)
    assert run(["key", "rotate"]) == 1
    assert (model.store, model.restarts) == (before, [])


@pytest.mark.parametrize("condition", ["pending", "down"])
@pytest.mark.parametrize("command", ["rotate", "retire"])
def test_keys_do_not_change_while_a_core_node_is_not_ready(
    command: str, condition: str, model: Model, capsys: pytest.CaptureFixture[str]
) -> None:
    if command == "retire":
        assert run(["key", "rotate"]) == 0
        model.in_use, model.restarts = set(), []
    setattr(model, condition, {"node-3"})
    before = dict(model.store)
    assert run(["key", command]) == 1
    assert (model.store, model.restarts) == (before, [])
    assert follow_remedy(capsys) == 0
    assert run(["key", command]) == 0


@pytest.mark.parametrize(("down", "remedy"), [({"node-3"}, 0), ({"node-1", "node-3"}, 1)])
def test_the_remedy_for_a_quorum_at_risk_repairs_the_cluster(
    down: set[str], remedy: int, model: Model, capsys: pytest.CaptureFixture[str]
) -> None:
    model.down = set(down)
    assert run(["restart", "node-2"]) == 1
    assert follow_remedy(capsys, remedy) == 0
    assert (model.down, "node-2" in model.restarts) == (set(), True)


def test_the_remedies_lead_through_an_interrupted_and_an_unretired_rotation(
    model: Model, capsys: pytest.CaptureFixture[str]
) -> None:
    model.in_use, model.steps_left = set(), 2
    assert run(["key", "rotate"]) == 1
    for refused in ("retire", "rotate"):
        assert run(["key", refused]) == 1
        assert follow_remedy(capsys) == 0
    assert "admin" not in model.accepted("node-1")


@pytest.fixture
def slots(monkeypatch: pytest.MonkeyPatch) -> Iterator[tuple[Model, SupervisedCluster]]:
    """The model with the management API of Aether 1.0.0-rc4. A restarted node gets its seat some requests later."""
    model, cluster = Model(), SupervisedCluster()
    model.cluster = evolve(model.cluster, release=RELEASES[-1], outputs={})
    del model.running["worker-1"]
    requests_left: dict[str, int] = {}

    def restart_slot(node: PlatformNode) -> None:
        assert not requests_left, "another node has not rejoined"
        Model.restart(model, node)
        with suppress(IndexError):
            cluster.state.remove(cluster.process(node.name))
        assert cluster.state.has_quorum
        cluster.start(node.name, gets_seat=False)
        requests_left[node.name] = 3

    def open_api(_: object, value: str) -> Any:
        cluster.keys = dict.fromkeys(set.intersection(*map(model.accepted, CORE)), "ADMIN")
        for slot in list(requests_left):
            requests_left[slot] -= 1
            if not requests_left[slot]:
                del requests_left[slot]
                cluster.seat(slot)
        return nullcontext(ManagementApi.connect(url, value))

    monkeypatch.setattr(model, "restart", restart_slot)
    monkeypatch.setattr(Target, "find", lambda _: model.cluster)
    for module in (key, restart):
        monkeypatch.setattr(module, "open_access", lambda _: nullcontext(model.access()))
    for module in (key_rotation, node_health):
        monkeypatch.setattr(module, "open_api", open_api)
    monkeypatch.setattr(rolling_restart, "QUORUM_SECONDS", 0)
    monkeypatch.setattr("aether_infra.remote.polling.POLL_SECONDS", 0)
    monkeypatch.delenv("AETHER_API_KEY", raising=False)
    with cluster.serve() as url:
        yield model, cluster


def test_a_slot_restarts_only_once_the_others_have_their_seats(slots, capsys) -> None:
    model, cluster = slots
    cluster.state.remove(cluster.process("node-1"))
    assert run(["restart", "node-3"]) == 1
    assert "node-3 was not restarted: node-1 is down" in capsys.readouterr().err
    assert run(["restart", "--all"]) == 0
    assert model.restarts == ["node-1", "node-3", "node-2"]
    assert run(["restart", cluster.process("node-2")]) == 0
    assert len(cluster.state.live_voters) == 3


def test_the_keys_of_slots_rotate_with_rolling_restarts(slots) -> None:
    model, _ = slots
    assert run(["key", "rotate"]) == 0
    model.in_use = {model.store[CLIENT_KEY]}
    assert run(["key", "retire"]) == 0
    assert sorted(model.restarts) == sorted(3 * CORE)
    assert not any(model.accepted(node) & {"admin", "service", "client"} for node in CORE)


def test_the_remedy_for_a_missing_route_restarts_without_it(
    model: Model, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(node_health, "open_api", Mock(side_effect=AccessError("no tunnel")))
    assert run(["restart", "--all"]) == 1
    assert follow_remedy(capsys) == 0
    assert sorted(model.restarts) == [*CORE, "worker-1"]


@pytest.fixture
def standalone(model: Model) -> Model:
    """A cluster with two standalone workers, on VMs that do not reveal whether their nodes serve."""
    model.running["worker-2"] = dict(model.store)
    return model


@pytest.mark.parametrize("command", ["restart --all", "key rotate"])
def test_each_standalone_worker_serves_before_the_next_restarts(command: str, standalone: Model) -> None:
    standalone.boot_queries = 5
    assert run(command.split()) == 0
    assert standalone.restarts[3:] == ["worker-1", "worker-2"]
    assert not any(standalone.booting.values())


def test_neither_a_vanished_worker_nor_another_that_fails_blocks_a_restart(
    standalone: Model, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(rolling_restart, "JOIN_SECONDS", 0)
    monkeypatch.setattr(standalone, "restart", lambda node: standalone.running.pop(node.name))
    standalone.down = {"worker-2"}
    assert run(["restart", "worker-1"]) == 0
    assert "worker-1" not in standalone.running


def test_a_standalone_worker_keeps_running_while_the_core_nodes_are_down(
    standalone: Model, capsys: pytest.CaptureFixture[str]
) -> None:
    standalone.down = {"node-2", "node-3"}
    assert (run(["restart", "worker-1"]), standalone.restarts) == (1, [])
    assert run(shlex.split(capsys.readouterr().err.rpartition("$ aether-infra")[2])) == 0
    assert standalone.restarts == [*CORE, "worker-1", "worker-2"]
