"""Standalone workers with their whole supervisor. The nodes are fakes, unless `AETHER_NODE_JAR` names a real one."""

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack
from steps import Step, Stress

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = [pytest.mark.real, *MARKS]


@pytest.mark.emulated
def test_each_guarantee_about_standalone_workers_once(subtests, tmp_path):
    stack = write_stack(
        FargateCluster,
        tmp_path / "stack.json",
        worker_mode="standalone",
        max_nodes=6,
        max_concurrent_requests=64,
        java_options="-XX:TieredStopAtLevel=1",
        garbage_collector="g1",
    )
    steps = [
        Step.START,
        Step.WORKER,
        Stress("release", "1.1.0"),
        Step.WORKER,
        Stress("stay_apart"),
        Step.LOAD,
        Stress("release", "1.2.0"),
        Stress("release_with_stop", "1.3.0"),
        Stress("outlive", "30"),
        Stress("remove_worker", "SIGTERM"),
        Step.COUNT,
        Stress("remove_worker", "SIGKILL"),
    ]
    run_steps(subtests, "standalone_cluster.py", stack, *steps)


@NEEDS_REAL_NODES
def test_a_release_names_what_went_wrong(subtests, tmp_path):
    stack = write_stack(
        FargateCluster,
        tmp_path / "stack.json",
        worker_mode="standalone",
        max_nodes=6,
        java_options="-XX:TieredStopAtLevel=1",
        garbage_collector="g1",
    )
    steps = [
        Stress("mount_small_disk"),
        Step.START,
        Step.WORKER,
        Stress("release", "1.1.0"),
        Stress("fail_on_workers", "1.2.0"),
        Stress("release_on_full_disk", "1.3.0"),
    ]
    run_steps(subtests, "standalone_cluster.py", stack, *steps)
