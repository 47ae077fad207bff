"""No node can split a cluster of real nodes or bring old code back, and the cluster recovers and grows.

The outcomes depend on the order of messages, so each test repeats its step, with every core node in turn.
`tests/cluster/test_supervised_cluster.py` covers the same decisions without real nodes. A partition needs `iptables`.
"""

from functools import partial

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack
from steps import OnNode, Roll, Step

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
# All nodes share one host, and the optimizing compiler would take most of its CPU.
write = partial(write_stack, FargateCluster, java_options="-XX:TieredStopAtLevel=1", garbage_collector="g1")


def repeat(name, times):
    return [OnNode(name, turn % 3 + 1) for turn in range(times)]


@pytest.fixture
def scenario(subtests, tmp_path):
    stack = write(tmp_path / "stack.json")
    return partial(run_steps, subtests, "real_cluster.py", stack, Step.START, Step.DEPLOY_PROBE)


def test_each_recovery_once(scenario):
    scenario(OnNode("redeploy", 1), OnNode("recover", 2), Step.MIX_SDKS, Step.EXECUTE)


def test_all_nodes_have_the_repairs_and_a_partition_has_one_quorum(scenario):
    scenario(Step.CHECK_REPAIRS, OnNode("split", 1))


def test_an_application_is_updated_or_rolled_back(scenario):
    """Aether can leave an instance loading, so this guarantee needs the supervisors."""
    scenario(Step.UPDATE, Step.CHECK_HISTORY, Step.FAIL_UPDATE, Step.DELETE_PROBE)


def test_a_cut_off_core_node_forms_no_second_quorum(scenario):
    """The first partition cuts off the leader."""
    scenario(*repeat("split", 5))


def test_a_returning_node_never_brings_back_an_older_build(scenario):
    scenario(*repeat("redeploy", 10))


def test_slices_of_two_sdk_versions_run_side_by_side(scenario):
    scenario(Step.MIX_SDKS)


def test_status_is_healthy_soon_after_two_core_nodes_return(scenario):
    scenario(*repeat("recover", 5))


def test_growing_to_five_core_nodes_under_load_keeps_the_quorum_and_uses_all(subtests, tmp_path):
    """It does without the probe: `Step.DEPLOY_LARGE` bypasses the CLI, which makes two SDK versions work together."""
    three, five = (write(tmp_path / f"{size}.json", core_nodes=size) for size in (3, 5))
    steps = [Step.START, Step.DEPLOY_LARGE, Step.LOAD, Roll(to=five), Step.RESIZE, Step.EXECUTE, Step.COUNT]
    run_steps(subtests, "real_cluster.py", three, *steps)


def test_five_core_nodes_with_three_copies_of_each_jar_roll_to_five_copies(subtests, tmp_path):
    """Up to 0.9.0, the nodes had Aether's default."""
    old = write(tmp_path / "old.json", core_nodes=5, settings={"dht": {"replication": {"target_rf": 3}}})
    new = write(tmp_path / "new.json", core_nodes=5)
    steps = [Step.START, Step.DEPLOY_LARGE, Step.LOAD, Roll(to=new), Step.EXECUTE, Step.COUNT]
    run_steps(subtests, "real_cluster.py", old, *steps)
