"""Real nodes keep the cluster's state, and the remedies of `status` repair those that have lost it."""

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
OPTIONS = "-XX:TieredStopAtLevel=1 -javaagent:/app/erase.jar"


@pytest.fixture
def scenario(subtests, tmp_path):
    def run(*steps, repairs=True):
        settings = {"java_options": OPTIONS, "garbage_collector": "g1", "repairs": repairs}
        stack = write_stack(FargateCluster, tmp_path / "stack.json", **settings)
        run_steps(subtests, "state_cluster.py", stack, "start", *steps)

    return run


def test_nodes_that_join_during_writes_copy_the_state(scenario):
    scenario("deploy_probe", "join_with_state=3", "join_with_state=1", "wait_for_status")


def test_without_the_repairs_such_a_node_lacks_the_state_until_it_restarts(scenario):
    scenario("join_without_state=3", repairs=False)


def test_status_names_the_nodes_that_lack_the_state_and_its_advice_repairs_them(scenario):
    scenario("erase=3", "follow_advice", "erase=2,3", "follow_advice")
