"""A cluster of 0.14.0 with forwarding workers upgrades. The nodes are fakes, unless `AETHER_NODE_JAR` names a real one.

The platform updates the core nodes first, so the old workers run beside the new supervisor for a while.
"""

from __future__ import annotations

import os
import subprocess
import sys
from functools import partial

import pytest
from cluster_scenarios import MARKS, run_steps
from previous_release import NO_HISTORY, ROOT, extract_release, has_release
from steps import Outage, Roll, Step, Stress

pytestmark = [pytest.mark.emulated, pytest.mark.real, *MARKS]
WITH_FORWARDING = "0.14.0"
# The same program gets forwarding workers from that release, and standalone workers from this one.
WRITE_STACK = """
import pathlib, sys
from aether_infra.aws import FargateCluster
from cluster_scenarios import write_stack

write_stack(
    FargateCluster, pathlib.Path(sys.argv[1]), min_nodes=5,
    java_options="-XX:TieredStopAtLevel=1", garbage_collector="g1",
)
"""


def write_stack_of(checkout, path):
    environment = os.environ | {"PYTHONPATH": f"{checkout}/constructs:{checkout}/tests/support"}
    subprocess.run([sys.executable, "-c", WRITE_STACK, path], env=environment, check=True, timeout=600)
    return path


@pytest.fixture
def scenario(subtests, tmp_path):
    """Runs steps on three core nodes and two forwarding workers, which serve an application."""
    if not has_release(WITH_FORWARDING):
        pytest.skip(NO_HISTORY)
    extract_release(WITH_FORWARDING, tmp_path, "constructs", "tests/support")
    old = write_stack_of(tmp_path, tmp_path / "old.json")
    steps = [
        Step.START,
        Stress("release_with", str(tmp_path / "constructs")),
        *[Stress("forwarding_worker")] * 2,
    ]
    return partial(run_steps, subtests, "upgrade_cluster.py", old, *steps)


@pytest.fixture
def new(tmp_path):
    return write_stack_of(ROOT, tmp_path / "new.json")


def test_forwarding_workers_become_standalone_without_a_failed_write_or_request(scenario, new):
    scenario(
        Step.LOAD,
        Stress("keep_writing"),
        Roll(to=new),
        Stress("expect_forwarding"),
        Stress("replace_workers", str(new)),
        Stress("stay_apart"),
        Stress("count_writes"),
        Step.COUNT,
    )


def test_a_quorum_that_is_lost_before_the_workers_are_replaced_returns_with_its_state(scenario, new):
    scenario(Roll(to=new), Outage(seconds=60))
