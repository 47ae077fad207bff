"""Clusters of slots form, recover and update. The nodes are the strict fake of the current Aether, or real ones.

`CONTRIBUTING.md` shows how to run these tests with a real JAR. `AETHER_SLOT_ROUNDS` repeats the scenario.
"""

import os
from functools import partial

import pytest
from attrs import evolve
from cluster_scenarios import MARKS, NODE_JAR, NODE_RELEASE, run_steps, write_stack
from steps import Roll, Step

from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.cluster.aether_versions import DEFAULT_RELEASE, RELEASES
from aether_infra.kubernetes.constructs.aether_workload import AetherWorkload

RELEASE = evolve(NODE_RELEASE or RELEASES[-1], fresh_ids=True)

pytestmark = [pytest.mark.emulated, pytest.mark.real, *MARKS]


@pytest.fixture
def scenario(subtests):
    return partial(run_steps, subtests, "slot_cluster.py")


@pytest.mark.parametrize(
    "construct",
    [
        pytest.param(FargateCluster, marks=pytest.mark.weekly),
        AetherWorkload,
    ],
)
@pytest.mark.parametrize("_round", range(int(os.environ.get("AETHER_SLOT_ROUNDS", "1"))))
def test_slots_form_survive_recover_and_roll(scenario, tmp_path, construct, _round):
    first = write_stack(construct, tmp_path / "first.json", release=RELEASE)
    changed = write_stack(
        construct, tmp_path / "changed.json", release=RELEASE, settings={"feature": {"level": 2}}
    )
    update = [] if NODE_JAR else [Step.DEPLOY]  # a real slice JAR has only one version
    # A roll without a change simulates a new task size, which the fingerprint does not cover.
    resize = [Roll()] if construct is FargateCluster else []
    # `status` only names the repair for a release that needs slots, which 1.0.0-alpha does not.
    degraded = [] if NODE_RELEASE and not NODE_RELEASE.fresh_ids else [Step.DEGRADED]
    scenario(
        first,
        Step.START,
        Step.DEPLOY,
        *update,
        Step.SCRAPE,
        Step.DIE,
        *degraded,
        Step.LOSE_QUORUM,
        Roll(to=changed),
        *resize,
    )


@pytest.mark.weekly
def test_resizing_restarts_the_cluster_with_its_applications(scenario, tmp_path):
    three = write_stack(FargateCluster, tmp_path / "three.json", release=RELEASE)
    five = write_stack(FargateCluster, tmp_path / "five.json", release=RELEASE, core_nodes=5)
    retiring = write_stack(
        FargateCluster, tmp_path / "retiring.json", release=RELEASE, core_nodes=5, retiring_nodes=2
    )
    scenario(three, Step.START, Step.DEPLOY, Roll(to=five), Roll(to=retiring))


@pytest.mark.skipif(bool(NODE_JAR), reason="needs the fake")
def test_a_slow_instance_does_not_restart_the_cluster(scenario, tmp_path):
    stack = write_stack(AetherWorkload, tmp_path / "stack.json", release=RELEASE)
    scenario(stack, Step.START, Step.DEPLOY, Step.STICK)


@pytest.mark.skipif(bool(NODE_JAR), reason="needs the fake")
@pytest.mark.parametrize(
    "settings",
    [
        pytest.param({"release": RELEASE, "variables": {"FAKE_API_PREFIX": "/api/v2"}}, id="unknown API"),
        # With the repairs, such an image does not start: see `test_refused_starts.py`.
        pytest.param(
            {"release": DEFAULT_RELEASE, "repairs": False},
            id="image newer than its tag",
            marks=pytest.mark.weekly,
        ),
    ],
)
def test_a_node_with_an_unexpected_api_starts_and_is_never_restarted(scenario, tmp_path, settings):
    scenario(write_stack(AetherWorkload, tmp_path / "stack.json", **settings), Step.START, Step.LEFT_ALONE)
