"""In the production guide's configuration, a fault on one node stays on that node, and releases leave nothing behind.

The nodes run the unpatched JAR. It needs what `test_service.py` needs, but only the first test needs Aether's SDK.
"""

from pathlib import Path

import database_manual
import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps
from production_guide import write_guide_stack
from steps import Roll, Step, Stress

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
RELEASE = Stress("release_next")
WARM_UP = Stress("warm_up")
WRONG_PASSWORD = Stress("update_with_wrong_password")
HERE = Path(__file__).parent
SMALL_JVM = {"java_options": "-XX:TieredStopAtLevel=1", "garbage_collector": "g1"}


@pytest.fixture
def scenario(subtests, tmp_path):
    """Run some steps under traffic, of which no request may fail, and then others without traffic."""
    database_manual.write_files(tmp_path / "manual")

    def run(*steps, afterwards=(), **changes):
        stack = write_guide_stack(tmp_path / "stack.json", **SMALL_JVM, **changes)
        steps = (Step.START, RELEASE, Step.LOAD, *steps, Step.COUNT, *afterwards)
        run_steps(subtests, str(HERE / "run_production.py"), stack, *steps)

    return run


def test_the_guides_slice_migrates_and_serves(subtests, tmp_path):
    database_manual.write_files(tmp_path / "manual")
    database_manual.build(tmp_path / "manual")
    stack = write_guide_stack(tmp_path / "stack.json", **SMALL_JVM)
    run_steps(subtests, str(HERE / "run_service.py"), stack, Step.START, Stress("migration"))


def test_each_guarantee_about_one_failing_node_once(scenario):
    afterwards = [Stress("start_without_database"), Stress("expect_no_collision")]
    steps = [RELEASE, Stress("release_again"), Roll(), Stress("expect_one_version"), WARM_UP, WRONG_PASSWORD]
    scenario(*steps, afterwards=afterwards)


@pytest.mark.parametrize(("repairs", "times"), [(True, 5), (False, 1)])
def test_a_wrong_password_stops_an_update_at_the_first_node(scenario, repairs, times):
    """Without the repairs, the slice autoscaler acts while a follower is away, if the load average is high enough."""
    on_leader = Stress("update_with_wrong_password", "leader")
    scenario(WARM_UP, *[WRONG_PASSWORD] * times, on_leader, repairs=repairs)


@pytest.mark.parametrize("core_nodes", [3, 5])
def test_ten_releases_log_no_collision(scenario, core_nodes):
    steps = [Stress("release_next", "10"), Stress("expect_no_collision"), Stress("expect_one_version")]
    scenario(*steps, core_nodes=core_nodes)
