"""`status` compares the views of all core nodes, and `restart` never trusts that of a minority."""

import re
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, nullcontext
from itertools import cycle
from typing import Any
from unittest.mock import Mock

import application_api
import pytest
from attrs import define, field

from aether_infra.cli import restart, status
from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.routing import Routing

CORE = [f"node-{number}" for number in range(1, 6)]


@define(kw_only=True)
class Node(application_api.Cluster):
    """A core node with its own view. Source: `StatusRoutes.java` of Aether 1.0.0-alpha."""

    name: str
    connected: set[str]

    def answer(self, method: str, path: str, body: bytes) -> Any:
        match path:
            case "/api/status":
                nodes = [{"id": name} for name in sorted(self.connected)]
                return {"nodeId": self.name, "cluster": {"leaderId": self.leader, "nodes": nodes}}
            case "/api/cluster/topology":
                return {"coreNodes": CORE, "clusterSize": len(CORE)}
        return super().answer(method, path, body)


@define
class Platform:
    """Five core nodes and a worker. A node that restarts follows node-1."""

    connected: set[str] = field(factory=lambda: {*CORE})
    nodes: dict[str, Node] = field(factory=dict)
    ports: dict[str, int] = field(factory=dict)
    restarts: list[str] = field(factory=list)
    lock: str = ""
    unreachable: set[str] = field(factory=set)

    def find(self, *roles: str) -> list[PlatformNode]:
        nodes = [
            *(PlatformNode("core", name, name) for name in CORE),
            PlatformNode("worker", "worker-a", "a"),
        ]
        return [node for node in nodes if node.role in roles]

    @contextmanager
    def open(self, nodes: list[PlatformNode], **_: bool) -> Iterator[Any]:
        yield nodes[0], self.ports[nodes[0].name], lambda: True

    def restart(self, node: PlatformNode) -> None:
        self.restarts.append(node.name)
        if node.role == "core":
            self.connected.add(node.name)
            self.nodes[node.name].leader = "node-1"

    def write_lock(self, record: str, _version: str) -> None:
        self.lock = record


@pytest.fixture
def platform(monkeypatch: pytest.MonkeyPatch) -> Iterator[Platform]:
    found = Platform()
    cluster = DeployedCluster(
        name="shop",
        cloud="aws",
        compute="fargate",
        release=DEFAULT_RELEASE,
        core_nodes=5,
        management_port=8080,
    )
    access = Mock(
        cluster=cluster,
        management_url="",
        tunnels=found,
        nodes=Mock(
            find=found.find,
            inspect=found.find,
            find_stuck_workers=list,
            find_restarts=list,
            find_scaling_warnings=list,
        ),
        logs=Mock(read=lambda *_: [], describe_redirection=str),
        routing=Routing(),
        restarter=Mock(restart=found.restart, force_restart=found.restart),
        lock=Mock(read=lambda: (found.lock, ""), write=found.write_lock, settle_seconds=0),
    )
    monkeypatch.setenv("AETHER_API_KEY", "key")
    monkeypatch.setattr(Target, "find", lambda _: cluster)
    monkeypatch.setattr("aether_infra.operations.rolling_restart.QUORUM_SECONDS", 0)
    for module in (restart, status):
        monkeypatch.setattr(module, "open_access", lambda *_, **__: nullcontext(access))
    with ExitStack() as running:
        for name in CORE:
            found.nodes[name] = Node({"key": "ADMIN"}, name=name, connected=found.connected)
            url = running.enter_context(application_api.serve(found.nodes[name]))
            found.ports[name] = int(url.rpartition(":")[2])
        yield found


def follow_remedy(error: str) -> None:
    """Run the commands of an error's first remedy, and assert that the cluster is then healthy."""
    [steps, *_] = re.findall(r"(?m)(?:^  \$ .*\n)+", error)
    for step in steps.splitlines():
        assert run(step.split()[2:]) == 0
    assert run(["status"]) == 0


@pytest.mark.parametrize(
    ("leaders", "restarts"),
    [("11155", ["node-4", "node-5"]), ("21111", ["node-1"]), ("11335", [*CORE, "worker-a"])],
)
def test_two_leaders_are_reported_with_a_remedy(
    leaders: str, restarts: list[str], platform: Platform, capsys: pytest.CaptureFixture[str]
) -> None:
    for node, number in zip(platform.nodes.values(), leaders, strict=True):
        node.leader = f"node-{number}"
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert f"disagree about the leader: node-1 names node-{leaders[0]}, node-2 names node-1" in error
    assert not any(node.config for node in platform.nodes.values())
    follow_remedy(error)
    assert platform.restarts == restarts


def test_a_node_that_has_joined_without_the_state_is_named(
    platform: Platform, capsys: pytest.CaptureFixture[str]
) -> None:
    platform.nodes["node-4"].leader = "none"
    assert run(["status"]) == 1
    assert "node-4 has no leader, so it may lack the cluster's state" in capsys.readouterr().err


def test_two_leaders_are_found_behind_a_load_balancer(
    platform: Platform, capsys: pytest.CaptureFixture[str]
) -> None:
    platform.nodes["node-5"].leader = "node-5"
    targets = cycle(platform.nodes.values())
    balancer = Mock(keys={"key": "ADMIN"}, answer=lambda *request: next(targets).answer(*request))
    with application_api.serve(balancer) as url:
        assert run(["status", "--url", url]) == 1
    assert "$ aether-infra restart node-5 --force" in capsys.readouterr().err


@pytest.mark.parametrize(("probe", "warns"), [("17 93", True), ("17 40", False), ("17", False)])
def test_saturated_core_nodes_are_a_warning_that_names_the_edit(
    probe: str, platform: Platform, capsys: pytest.CaptureFixture[str], *, warns: bool
) -> None:
    probes = {f"aether-infra.probe.{name}": probe for name in CORE}
    platform.nodes["node-1"].config = probes | {"aether-infra.probe.node-7": "3 0"}  # a node that has retired
    assert run(["status"]) == 0
    assert ("93% of their CPU. To add capacity, set worker_mode" in capsys.readouterr().err) == warns


@pytest.mark.further
def test_with_one_of_five_nodes_down_that_one_restarts_first(
    platform: Platform, capsys: pytest.CaptureFixture[str]
) -> None:
    platform.connected.remove("node-5")
    assert (run(["restart", "node-2"]), platform.restarts) == (1, [])
    follow_remedy(capsys.readouterr().err)
    assert platform.restarts[0] == "node-5"


def test_a_leader_that_is_cut_off_does_not_prove_that_the_others_are_down(platform: Platform) -> None:
    platform.nodes["node-1"].connected = {"node-1"}
    assert (run(["restart", "node-2"]), platform.restarts) == (1, [])


def test_an_overloaded_cluster_can_be_restarted(platform: Platform) -> None:
    for node in platform.nodes.values():
        node.config |= {f"aether-infra.problems.{name}": "overloaded application-port" for name in CORE}
    assert (run(["status"]), run(["restart", "--all"])) == (1, 0)
    assert sorted(platform.restarts) == [*CORE, "worker-a"]


@pytest.mark.further
def test_a_cluster_that_stays_without_a_leader_is_reported_with_a_remedy(
    platform: Platform, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    for node in platform.nodes.values():
        node.leader = "none"
    assert (run(["restart", "node-2"]), platform.restarts) == (1, [])
    capsys.readouterr()
    monkeypatch.setattr("aether_infra.operations.node_health.ELECTION_SECONDS", 0)
    assert run(["status"]) == 1
    follow_remedy(capsys.readouterr().err)


def test_while_the_first_node_is_away_only_that_one_restarts(
    platform: Platform, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("aether_infra.operations.node_health.ELECTION_SECONDS", 0)
    platform.connected.remove("node-1")
    for command in (["status"], ["restart", "node-2"]):
        assert run(command) == 1
        assert "restart no other until it is back" in capsys.readouterr().err
    assert (run(["restart", "node-1"]), run(["status"]), platform.restarts) == (0, 0, ["node-1"])
