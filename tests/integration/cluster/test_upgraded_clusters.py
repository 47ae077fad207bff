"""A cluster of 0.14.0 upgrades. The nodes are fakes, unless `AETHER_NODE_JAR` names a real one.

The platform updates the core nodes first, so the old workers run beside the new supervisor for a while.
Only 0.14.0 had such workers, and it is no longer the previous release, so those scenarios are weekly.
"""

from functools import partial

import pytest
from cluster_scenarios import MARKS, run_steps, write_stack
from released_stack import NEEDS_RELEASE, write_released_stack
from steps import Outage, Roll, Step, Stress

from aether_infra.aws import FargateCluster

pytestmark = [pytest.mark.emulated, pytest.mark.real, *MARKS, NEEDS_RELEASE]
SETTINGS = {"min_nodes": 5, "java_options": "-XX:TieredStopAtLevel=1", "garbage_collector": "g1"}
"""They give forwarding workers in that release, and standalone workers in this one."""
WORKERS = [Stress("forwarding_worker")] * 2


@pytest.fixture
def scenario(subtests, tmp_path):
    """Runs steps on three core nodes of that release, which serve an application of one slice."""
    old = write_released_stack(tmp_path / "old.json", **SETTINGS)
    release = Stress("release_with", str(tmp_path / "constructs"))
    return partial(run_steps, subtests, "upgrade_cluster.py", old, Step.START, release)


@pytest.fixture
def new(tmp_path):
    return write_stack(FargateCluster, tmp_path / "new.json", **SETTINGS)


def test_a_damaged_or_denied_bundle_stops_the_upgrade_at_the_first_node(scenario, new):
    scenario(Step.LOAD, Stress("upgrade_with_faults", str(new)), Step.COUNT)


@pytest.mark.weekly
def test_forwarding_workers_become_standalone_without_a_failed_write_or_request(scenario, new):
    scenario(
        *WORKERS,
        Step.LOAD,
        Stress("keep_writing"),
        Roll(to=new),
        Stress("expect_forwarding"),
        Stress("replace_workers", str(new)),
        Stress("stay_apart"),
        Stress("expect_closed"),
        Stress("count_writes"),
        Step.COUNT,
    )


@pytest.mark.weekly
def test_an_upgrade_ends_a_temporary_copy_and_keeps_the_rollback_target(scenario, new, tmp_path):
    copy = Stress("leave_copy", str(tmp_path / "constructs"))
    scenario(Step.LOAD, copy, Roll(to=new), Stress("roll_back_after_upgrade"), Step.COUNT)


@pytest.mark.weekly
def test_a_quorum_that_is_lost_before_the_workers_are_replaced_returns_with_its_state(scenario, new):
    scenario(*WORKERS, Roll(to=new), Outage(seconds=60))
