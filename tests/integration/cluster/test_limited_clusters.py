"""Clusters with `max_concurrent_requests`: what the supervisor and the repairs do together.

The rolling updates use real nodes if `AETHER_NODE_JAR` is set.
"""

from functools import partial

import pytest
from cluster_scenarios import MARKS, run_steps, write_stack
from steps import Roll, Step, Stress

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = [pytest.mark.emulated, pytest.mark.real, *MARKS]
write = partial(write_stack, FargateCluster, java_options="-XX:TieredStopAtLevel=1")


@pytest.fixture
def scenario(subtests):
    return partial(run_steps, subtests, "limited_cluster.py")


def test_a_node_reports_shed_load_rejects_until_it_joins_and_serves_during_a_drain(scenario, tmp_path):
    stack = write(tmp_path / "stack.json", max_concurrent_requests=4)
    scenario(stack, Step.START, Step.DEPLOY, Stress("shed"), Stress("drain"), jar=None)


@pytest.mark.weekly
def test_rolling_updates_with_a_limit_fail_no_client(scenario, tmp_path):
    scenario(
        write(tmp_path / "plain.json"),
        Step.START,
        Step.DEPLOY,
        Step.LOAD,
        Roll(to=write(tmp_path / "limited.json", max_concurrent_requests=32)),
        Stress("lose_nothing"),
        Roll(),
        Stress("lose_nothing"),
    )
