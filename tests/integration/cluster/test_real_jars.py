"""Real nodes keep the largest JARs, also while a cluster upgrades and reverts under traffic.

`tests/cli/test_app_large_jars.py` covers the CLI's decisions without real nodes.
"""

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack
from released_stack import NEEDS_RELEASE, write_released_stack
from steps import Restart, Roll, Step, Stress

from aether_infra import HealthCheck
from aether_infra.aws import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
SETTINGS = {"heap_mib": 512, "max_nodes": 4}
"""The heap is the smallest for which the CLI accepts 32 MiB."""
HEALTH = {"interval_seconds": 5, "timeout_seconds": 4}


@pytest.fixture
def stack(tmp_path):
    return write_stack(FargateCluster, tmp_path / "stack.json", health=HealthCheck(**HEALTH), **SETTINGS)


def test_jars_of_32_mib_survive_a_rolling_update_and_a_restart_of_all_nodes(subtests, stack):
    steps = [
        Step.START,
        Stress("release", "32.0.0"),
        Step.LOAD,
        Stress("release_until_refused", "31"),
        Roll(),
        Stress("release", "32.2.0"),
        Stress("expect_repacked", "32.2.0"),
        Stress("release", "32.3.0"),
        Step.COUNT,
        Restart(),
        Stress("expect", "32.3.0"),
        Stress("roll_back", "32.2.0"),
    ]
    run_steps(subtests, "jar_cluster.py", stack, *steps)


@NEEDS_RELEASE
def test_a_cluster_upgrades_and_reverts_under_traffic(subtests, stack, tmp_path):
    """In between, it changes its secret."""
    old = write_released_stack(tmp_path / "old.json", health=HEALTH, worker_mode="standalone", **SETTINGS)
    use_old_cli = Stress("use_cli", str(tmp_path / "constructs"))
    steps = [
        Step.START,
        use_old_cli,
        Stress("release", "2.0.0"),
        Step.LOAD,
        Roll(to=stack),
        Stress("use_cli"),
        Stress("expect_repairs"),
        Stress("release_again", "2.0.0"),
        Stress("release", "2.1.0"),
        Stress("expect_repacked", "2.1.0"),
        Stress("expect_closed"),
        Stress("change_secret"),
        Roll(to=stack),
        Stress("expect_closed"),
        Stress("revert_first", str(old)),
        Roll(to=old),
        use_old_cli,
        Stress("release_again", "2.1.0"),
        Stress("roll_back", "2.0.0"),
        Step.COUNT,
    ]
    run_steps(subtests, "jar_cluster.py", old, *steps)
