"""The faults of `benchmarks/availability.py`, with fake nodes: we make none worse, and `status` names each."""

import shutil
from functools import partial
from pathlib import Path

import pytest
from cluster_scenarios import MARKS, run_steps, write_stack
from steps import Step, Stress

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = MARKS


@pytest.fixture
def scenario(subtests, tmp_path):
    stack = write_stack(FargateCluster, tmp_path / "stack.json")
    return partial(run_steps, subtests, "stressed_cluster.py", stack, Step.START, Step.DEPLOY, jar=None)


@pytest.mark.skipif(
    not (Path("/dev/fuse").exists() and shutil.which("iptables")), reason="needs FUSE and iptables"
)
def test_faults_around_the_nodes_remove_no_working_node(scenario):
    scenario(*map(Stress, ("clean_up", "overload", "fill_tmp", "lose_dns", "hang_data")))


def test_our_own_processes_are_replaced_and_every_restart_is_explained(scenario):
    scenario(
        Stress("disturb_parts", "SIGKILL"), Stress("disturb_parts", "SIGSTOP"), Stress("explain_restarts")
    )
