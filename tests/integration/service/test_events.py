"""Three supervised core nodes and a worker deliver each confirmed event once.

It needs what `test_production.py` needs. `node/test_events.py` has the cases for which one node is enough.
"""

from functools import partial
from pathlib import Path

import database_manual
import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, run_steps, write_stack
from event_slices import TOPIC
from released_stack import NEEDS_RELEASE, write_released_stack
from steps import Restart, Step, Stress

from aether_infra.aws import FargateCluster

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
DEAFEN = Stress("deafen", "120")
MANUAL = database_manual.read_settings("jdbc_url")
ARGUMENTS = {"secrets": MANUAL["cloud"]["secrets"]}
SETTINGS = {
    "max_nodes": 4,
    "java_options": "-XX:TieredStopAtLevel=1",
    "settings": {"database": MANUAL["database"], **TOPIC},
}


def write_manual_stack(directory: Path, *, repairs: bool = True) -> Path:
    return write_stack(
        partial(FargateCluster, **ARGUMENTS), directory / "stack.json", repairs=repairs, **SETTINGS
    )


@pytest.fixture
def scenario(subtests, image_jar):
    runner = str(Path(__file__).with_name("run_events.py"))
    return lambda stack, *steps: run_steps(subtests, runner, stack, Step.START, *steps, jar=str(image_jar))


def test_neither_releases_nor_a_deaf_follower_lose_or_repeat_an_event(scenario, tmp_path):
    """One subscriber calls another slice, and one calls the publisher."""
    scenario(
        write_manual_stack(tmp_path),
        *map(Stress, ["expect_repairs", "release_events", "publish"]),
        Stress("release_side_by_side", "9"),
        Stress("roll_back_events"),
        Stress("expect_no_failure"),
        DEAFEN,
        Stress("expect_each_once"),
        Restart(),
        Stress("expect_every_node_delivers"),
        Stress("expect_each_once"),
    )


def test_without_the_repairs_a_deaf_follower_loses_events(scenario, tmp_path):
    steps = map(Stress, ["use_plain_subscriber", "release_events", "publish"])
    scenario(write_manual_stack(tmp_path, repairs=False), *steps, DEAFEN, Stress("expect_losses"))


@NEEDS_RELEASE
def test_the_upgrade_repeats_no_event_and_fails_no_query(scenario, tmp_path):
    """Releases work with either majority: the previous CLI makes its copy, and this one stops first."""
    new = write_manual_stack(tmp_path)
    use_old_cli = Stress("use_cli", str(tmp_path / "constructs"))
    scenario(
        write_released_stack(tmp_path / "old.json", ARGUMENTS, worker_mode="standalone", **SETTINGS),
        use_old_cli,
        *map(Stress, ["expect_repairs", "release_events", "release_next", "publish"]),
        Step.LOAD,
        Stress("upgrade", f"{new},node-1"),
        *map(Stress, ["expect_repairs", "release_during_upgrade", "use_cli"]),
        Stress("upgrade", f"{new},node-2"),
        Stress("release_during_upgrade", "--stop-first"),
        Stress("upgrade", f"{new},node-3,worker"),
        *map(Stress, ["expect_repairs", "expect_each_once", "release_side_by_side", "expect_no_failure"]),
        use_old_cli,
        *map(Stress, ["release_events", "expect_each_once"]),
        Step.COUNT,
    )
