"""An alert whose metric no node reports would never fire."""

import re
from importlib.resources import files

from aether_infra.runtime.bundle import DIRECTORY

RULES = files("aether_infra.cluster").joinpath("alerts.yml").read_text("utf-8")
ONLY_ON_ALPHA = {"lost-state", "metrics-agent", "open-port", "standalone-agent"}


def read_supervisor(name):
    return (DIRECTORY / f"node/supervisor/{name}.java").read_text("utf-8")


def test_the_supervisor_reports_every_metric_of_the_rules():
    used = {*re.findall(r"\baether_infra_(\w+)", RULES)}
    assert used
    assert used <= {*re.findall(r'\.add\("(\w+)', read_supervisor("Metrics"))}


def test_the_rules_and_the_supervisor_have_the_same_problems():
    names = re.findall(r"\w+", re.findall(r"enum Problem \{([^;]+);", read_supervisor("Problem"))[0])
    reported = {name.lower().replace("_", "-") for name in names}
    assert {*re.findall(r'cause="([\w-]+)"', RULES)} - ONLY_ON_ALPHA == reported
