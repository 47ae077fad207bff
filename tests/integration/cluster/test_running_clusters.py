"""Clusters with fixed node ids survive failures and updates. The nodes are fakes, unless you name a real JAR:

AETHER_NODE_JAR=aether-node.jar pytest -m real -k test_running_clusters
"""

from functools import partial
from pathlib import Path

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_RELEASE, run_steps, write_stack
from steps import Cut, Delete, Kill, Restart, Roll, Scale, Step

from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE
from aether_infra.kubernetes.constructs.aether_workload import AetherWorkload

RELEASE = NODE_RELEASE or DEFAULT_RELEASE
RECORDED = Path(__file__).with_name("responses.txt")
"""The responses of a real node of Aether 1.0.0-alpha."""

pytestmark = [pytest.mark.emulated, pytest.mark.real, *MARKS]


@pytest.fixture
def scenario(subtests):
    return partial(run_steps, subtests, "local_cluster.py")


def test_fargate_repairs_its_instances_and_rolls_its_nodes(scenario, tmp_path):
    stack = write_stack(FargateCluster, tmp_path / "stack.json", release=RELEASE)
    scenario(stack, Step.START, Step.DEPLOY, Step.DRIFT, Step.STICK, Step.LOSE_INSTANCE, Step.SCRAPE, Roll())


def test_a_cluster_that_cannot_write_recovers_by_itself(scenario, tmp_path):
    stack = write_stack(FargateCluster, tmp_path / "stack.json")
    scenario(stack, Step.START, Step.DEPLOY, Step.STALL, jar=None)


def test_a_cluster_survives_crashes_and_restores_only_the_desired_applications(scenario, tmp_path):
    stack = write_stack(
        AetherWorkload, tmp_path / "stack.json", release=RELEASE, java_options="-XX:TieredStopAtLevel=1"
    )
    scenario(
        stack,
        Step.START,
        Step.DEPLOY,
        Step.CRASH,
        Kill(pause_seconds=5),
        Restart(late_seconds=20),
        Step.FORGET,
    )


def test_kubernetes_survives_a_lost_leader_a_partition_and_a_full_restart(scenario, tmp_path):
    stack = write_stack(AetherWorkload, tmp_path / "stack.json", release=RELEASE)
    scenario(stack, Step.START, Step.DEPLOY, Kill(pause_seconds=30), Cut(seconds=60), Restart(), Step.ISOLATE)


@pytest.mark.weekly
@pytest.mark.parametrize(("construct", "grow"), [(FargateCluster, Roll), (AetherWorkload, Scale)])
def test_resizing_to_five_core_nodes_and_back_keeps_the_quorum(scenario, tmp_path, construct, grow):
    three = write_stack(construct, tmp_path / "three.json", release=RELEASE)
    five = write_stack(construct, tmp_path / "five.json", release=RELEASE, core_nodes=5)
    retiring = write_stack(
        construct, tmp_path / "retiring.json", release=RELEASE, core_nodes=5, retiring_nodes=2
    )
    scenario(
        three,
        Step.START,
        Step.DEPLOY,
        grow(five),
        Step.RESIZE,
        Roll(to=retiring),
        Delete(nodes=2),
        Roll(to=three),
    )


def read_responses(path):
    """Map each request to the HTTP status and the fields of its response."""
    responses = {}
    for line in path.read_text(encoding="utf-8").splitlines():
        request, response = line.split(": ")
        status, *fields = response.split()
        responses[request] = status, set(fields)
    return responses


def test_the_fake_responds_like_a_real_node(scenario, tmp_path):
    scenario(write_stack(AetherWorkload, tmp_path / "stack.json"), Step.RECORD, jar=None)
    fake, real = read_responses(tmp_path / RECORDED.name), read_responses(RECORDED)
    assert fake.keys() == real.keys()
    for request, (status, fields) in fake.items():
        assert status == real[request][0], request
        assert fields <= real[request][1], request


@NEEDS_REAL_NODES
def test_a_real_node_responds_as_recorded(scenario, tmp_path):
    scenario(write_stack(AetherWorkload, tmp_path / "stack.json"), Step.RECORD)
    assert read_responses(tmp_path / RECORDED.name) == read_responses(RECORDED)
