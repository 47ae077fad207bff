"""What a worker's JVM does differently, on one real node. `cluster/worker_cluster.py` has workers with supervisors."""

import time

import pytest
from bare_nodes import NEEDS_RC4
from feature_builds import Till
from lone_node import run_lone_node

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4]
TICK_SECONDS = 1


@pytest.fixture(scope="module")
def till(tmp_path_factory):
    return Till(tmp_path_factory.mktemp("till")).build("1.0.0", "one")


@pytest.mark.parametrize(
    ("omit", "fires"), [("", False), ("all", False), ("workers", True)], ids=["repaired", "off", "control"]
)
def test_a_schedule_for_one_node_never_fires_on_a_worker(omit, fires, till, tmp_path):
    options = ["-Daether-infra.worker=true", *["-Daether-infra.repairs="] * (omit == "all")]
    with run_lone_node(tmp_path, omit=omit, options=options) as node:
        node.deploy(till)
        time.sleep(5 * TICK_SECONDS)
        assert ("tick one" in node.log.read_text("utf-8")) == fires
