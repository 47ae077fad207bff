"""In the production guide's configuration, a fault on one node stays on that node, and releases leave nothing behind.

It needs what `test_service.py` needs, but not Aether's SDK.
"""

from __future__ import annotations

import tomllib
from functools import partial
from pathlib import Path

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack
from doc_pages import ROOT, blocks
from steps import Roll, Step, Stress

from aether_infra.aws.constructs.fargate import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
RELEASE = Stress("release_next")
WARM_UP = Stress("warm_up")
WRONG_PASSWORD = Stress("update_with_wrong_password")


def write_guide_stack(path: Path, **changes: object) -> Path:
    [block] = [each for each in blocks(ROOT / "docs/how-to/production.md", "toml") if "jdbc_url" in each]
    guide = tomllib.loads(block)
    return write_stack(
        partial(FargateCluster, secrets=guide["cloud"]["secrets"]),
        path,
        worker_mode=guide["cloud"]["worker_mode"],
        max_concurrent_requests=guide["cloud"]["max_concurrent_requests"],
        max_nodes=guide["cloud"]["aws"]["max_nodes"],
        settings={"database": guide["database"]},
        java_options="-XX:TieredStopAtLevel=1",
        garbage_collector="g1",
        **changes,
    )


@pytest.fixture
def scenario(subtests, tmp_path, image_jar):
    """Run some steps under traffic, of which no request may fail, and then others without traffic."""

    def run(*steps, afterwards=(), **changes):
        stack = write_guide_stack(tmp_path / "stack.json", **changes)
        steps = (Step.START, RELEASE, Step.LOAD, *steps, Step.COUNT, *afterwards)
        run_steps(
            subtests, str(Path(__file__).with_name("run_production.py")), stack, *steps, jar=str(image_jar)
        )

    return run


def test_each_guarantee_about_one_failing_node_once(scenario):
    afterwards = [Stress("start_without_database"), Stress("expect_no_collision")]
    steps = [RELEASE, Stress("leave_copy"), Roll(), Stress("expect_no_copy"), WARM_UP, WRONG_PASSWORD]
    scenario(*steps, afterwards=afterwards)


@pytest.mark.parametrize(("repairs", "times"), [(True, 5), (False, 1)])
def test_a_wrong_password_stops_an_update_at_the_first_node(scenario, repairs, times):
    """Without the repairs, the slice autoscaler acts while a follower is away, if the load average is high enough."""
    on_leader = Stress("update_with_wrong_password", "leader")
    scenario(WARM_UP, *[WRONG_PASSWORD] * times, on_leader, repairs=repairs)


@pytest.mark.parametrize("core_nodes", [3, 5])
def test_ten_releases_log_no_collision(scenario, core_nodes):
    steps = [Stress("release_next", "10"), Stress("expect_no_collision"), Stress("expect_no_copy")]
    scenario(*steps, core_nodes=core_nodes)
