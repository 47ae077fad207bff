"""The CLI's verdicts in seeded sequences of crashes, elections and failed requests, in virtual time."""

from random import Random

import pytest
from attrs import define, field

from aether_infra.cluster.aether_versions import DEFAULT_RELEASE
from aether_infra.cluster.membership import Membership
from aether_infra.cluster.quorum import blocking_nodes
from aether_infra.operations import node_health
from aether_infra.operations.node_health import Observation, Verdicts
from aether_infra.remote.deployment import DeployedCluster
from aether_infra.remote.inventory import PlatformNode

DROP_SECONDS = 20
ELECTION_SECONDS = 20
"""What real nodes of Aether 1.0.0-alpha take after their leader is killed."""


@define
class Cluster:
    """Core nodes on VMs that keep running. It is also the module `time`."""

    names: list[str]
    leader: str = "node-1"
    now: float = 0
    died_at: dict[str, float] = field(factory=dict)

    def monotonic(self) -> float:
        return self.now

    @property
    def alive(self) -> list[str]:
        return [name for name in self.names if name not in self.died_at]

    def observe(self, failing: str = "") -> Observation:
        if self.now - self.died_at.get(self.leader, self.now) >= DROP_SECONDS + ELECTION_SECONDS:
            self.leader = self.alive[0]
        listed = [name for name in self.names if self.now - self.died_at.get(name, self.now) < DROP_SECONDS]
        size = len(self.names)
        views = [
            Membership(name, self.leader, self.names, listed, size) for name in self.alive if name != failing
        ]
        deployed = DeployedCluster(
            name="shop",
            cloud="gcp",
            compute="vm",
            release=DEFAULT_RELEASE,
            core_nodes=size,
            management_port=8080,
        )
        return Observation(deployed, [PlatformNode("core", name, name) for name in self.names], views)

    def find_stoppable(self, verdicts: Verdicts, failing: str = "") -> set[str]:
        states = verdicts.judge(self.observe(failing))
        return {name for name in self.names if not blocking_nodes(name, states)}


def start(monkeypatch: pytest.MonkeyPatch, size: int = 3) -> Cluster:
    cluster = Cluster([f"node-{number + 1}" for number in range(size)])
    monkeypatch.setattr(node_health, "time", cluster)
    return cluster


def run_sequences(monkeypatch: pytest.MonkeyPatch) -> None:
    for seed in range(50):
        random = Random(seed)  # noqa: S311 - test data
        cluster, verdicts = start(monkeypatch, random.choice([3, 5])), Verdicts()
        for _ in range(30):
            cluster.now += 5
            if not cluster.died_at and random.random() < 0.1:
                cluster.died_at[random.choice([cluster.leader, *cluster.names])] = cluster.now
            stoppable = cluster.find_stoppable(verdicts, random.choice(["", "", *cluster.names]))
            assert not cluster.died_at or stoppable <= cluster.died_at.keys(), "a needed node may stop"


def test_no_needed_node_may_stop(monkeypatch: pytest.MonkeyPatch) -> None:
    run_sequences(monkeypatch)


def test_the_sequences_find_an_observer_that_takes_an_election_for_a_lost_quorum(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    judge = node_health.judge_nodes

    def judge_hastily(names, views, responding, *, has_lasted):
        return judge(names, views, responding, has_lasted=has_lasted or not views[0].has_leader)

    monkeypatch.setattr(node_health, "judge_nodes", judge_hastily)
    with pytest.raises(AssertionError, match="a needed node may stop"):
        run_sequences(monkeypatch)


def test_a_dead_leader_may_restart_during_the_election(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster = start(monkeypatch)
    cluster.died_at["node-1"] = -DROP_SECONDS
    assert cluster.find_stoppable(Verdicts()) == {"node-1"}


def test_a_cluster_that_stays_without_a_leader_may_restart(monkeypatch: pytest.MonkeyPatch) -> None:
    cluster, verdicts = start(monkeypatch), Verdicts()
    cluster.leader = ""
    assert not cluster.find_stoppable(verdicts)
    cluster.now = 60
    assert cluster.find_stoppable(verdicts) == {*cluster.names}
