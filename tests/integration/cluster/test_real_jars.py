"""Real nodes keep the largest JARs, and a cluster gets and loses the repairs under traffic.

`tests/cli/test_app_large_jars.py` covers the CLI's decisions without real nodes.
"""

from __future__ import annotations

import os
import subprocess
import sys

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps
from previous_release import NO_HISTORY, ROOT, extract_release, has_release
from steps import Restart, Roll, Step, Stress

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
WITHOUT_REPAIRS = "0.11.0"
# The heap is the smallest for which the CLI accepts 32 MiB.
WRITE_STACK = """
import pathlib, sys
from aether_infra import HealthCheck
from aether_infra.aws import FargateCluster
from cluster_scenarios import write_stack

write_stack(
    FargateCluster, pathlib.Path(sys.argv[1]), heap_mib=512,
    worker_mode="standalone", max_nodes=4, health=HealthCheck(interval_seconds=5, timeout_seconds=4),
)
"""


def write_stack_of(checkout, path):
    environment = os.environ | {"PYTHONPATH": f"{checkout}/constructs:{checkout}/tests/support"}
    subprocess.run([sys.executable, "-c", WRITE_STACK, path], env=environment, check=True, timeout=600)
    return path


def test_jars_of_32_mib_survive_a_rolling_update_and_a_restart_of_all_nodes(subtests, tmp_path):
    steps = [
        Step.START,
        Stress("release", "32.0.0"),
        Step.LOAD,
        Stress("release", "32.1.0"),
        Stress("expect_repacked", "32.1.0"),
        Roll(),
        Step.COUNT,
        Restart(),
        Stress("expect", "32.1.0"),
        Stress("roll_back", "32.0.0"),
    ]
    run_steps(subtests, "jar_cluster.py", write_stack_of(ROOT, tmp_path / "stack.json"), *steps)


@pytest.mark.skipif(not has_release(WITHOUT_REPAIRS), reason=NO_HISTORY)
def test_a_cluster_without_repairs_upgrades_and_reverts_under_traffic(subtests, tmp_path):
    extract_release(WITHOUT_REPAIRS, tmp_path, "constructs", "tests/support")
    old = write_stack_of(tmp_path, tmp_path / "old.json")
    new = write_stack_of(ROOT, tmp_path / "new.json")
    use_old_cli = Stress("use_cli", str(tmp_path / "constructs"))
    steps = [
        Step.START,
        use_old_cli,
        Stress("release", "2.0.0"),
        Step.LOAD,
        Roll(to=new),
        Stress("use_cli"),
        Stress("expect_repairs"),
        Stress("release_again", "2.0.0"),
        Stress("release", "2.1.0"),
        Stress("expect_repacked", "2.1.0"),
        Stress("wait_for_copies"),
        Roll(to=old),
        Stress("expect_old_limit"),
        use_old_cli,
        Stress("release_again", "2.1.0"),
        Stress("roll_back", "2.0.0"),
        Step.COUNT,
    ]
    run_steps(subtests, "jar_cluster.py", old, *steps)
