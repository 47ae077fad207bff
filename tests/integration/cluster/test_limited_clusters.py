"""Clusters with `max_concurrent_requests`: the supervisor runs real HAProxy in front of each node.

The rolling updates use real nodes if `AETHER_NODE_JAR` is set.
"""

from __future__ import annotations

import shutil
from functools import partial

import pytest
from cluster_scenarios import MARKS, run_steps, write_stack
from steps import Roll, Step, Stress

from aether_infra.aws.constructs.fargate import FargateCluster
from aether_infra.cluster.releases import RELEASES
from aether_infra.kubernetes.constructs.aether_workload import AetherWorkload

pytestmark = [
    pytest.mark.emulated,
    pytest.mark.real,
    *MARKS,
    pytest.mark.skipif(not shutil.which("haproxy"), reason="needs HAProxy"),
]
write = partial(write_stack, FargateCluster, java_options="-XX:TieredStopAtLevel=1")


@pytest.fixture
def scenario(subtests):
    return partial(run_steps, subtests, "limited_cluster.py")


def test_the_proxy_sheds_load_is_supervised_and_serves_during_a_drain(scenario, tmp_path):
    stack = write(tmp_path / "stack.json", max_concurrent_requests=4)
    scenario(
        stack,
        Step.START,
        Step.DEPLOY,
        *map(Stress, ("shed", "disturb_proxies", "close_idle_connection", "drain")),
        jar=None,
    )


@pytest.mark.weekly
def test_slots_serve_through_the_proxy(subtests, tmp_path):
    stack = write_stack(
        AetherWorkload, tmp_path / "stack.json", release=RELEASES[-1], max_concurrent_requests=4
    )
    run_steps(subtests, "slot_cluster.py", stack, Step.START, Step.DEPLOY, Step.LOSE_QUORUM, jar=None)


@pytest.mark.weekly
def test_neither_rolling_updates_nor_unusual_requests_fail_a_client(scenario, tmp_path):
    scenario(
        write(tmp_path / "plain.json"),
        Step.START,
        Step.DEPLOY,
        Step.LOAD,
        Roll(to=write(tmp_path / "limited.json", max_concurrent_requests=32)),
        Stress("lose_nothing"),
        Roll(),
        Stress("lose_nothing"),
        Stress("send_unusual_requests"),
        Stress("lose_nothing"),
    )
