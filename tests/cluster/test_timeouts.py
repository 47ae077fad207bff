"""Each timeout of the supervisor has a name, governs the condition that it names, and adds up as the manual says."""

import re

import pytest
from doc_pages import ROOT
from supervisor_files import read_source, read_sources

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.scripts import strip_comments

TIMEOUT_SCRIPTS = ("timeouts.sh", "worker-timeouts.sh")
ENVIRONMENT = AetherCluster(name="shop").environment("a:a:1,b:b:1,c:c:1", "c")
CONDITIONS = {
    "DEAD_TIMEOUT": ("state=dead", "restart", 30),
    "BUSY_TIMEOUT": ("state=busy", "restart", 600),
    "ISOLATED_TIMEOUT": ("state=isolated has_joined=yes", "repair", 20),
    "SYNCING_TIMEOUT": ("state=isolated has_joined=no is_ready=no", "restart", 40),
    "LEADERLESS_TIMEOUT": ("state=leaderless leaderless_seconds=$state_seconds", "restart", 60),
    "UNKNOWN_API_TIMEOUT": ("state=unknown", "fall-back", 60),
    "JOIN_TIMEOUT": ("state=connected", "join", 120),
    "STUCK_TIMEOUT": ("state=connected stuck_seconds=$state_seconds", "repair", 15),
}


@pytest.mark.parametrize("name", CONDITIONS)
def test_a_timeout_governs_its_condition(shell, name):
    """Several timeouts are equal, so only another value shows which one is used."""
    condition, action, seconds = CONDITIONS[name]
    commands = f"""decide_at() {{ for state_seconds; do {condition}; decide; echo "${{action:-wait}}"; done; }}
        decide_at {seconds - 1} {seconds}; {name}=7; decide_at 6 7"""
    assert shell(commands, "", ENVIRONMENT, uptime=1000, idle_seconds=1000).split() == ["wait", action] * 2


def test_the_manual_has_the_sums(shell):
    page = (ROOT / "docs/reference/timeouts.md").read_text("utf-8")
    rows = re.findall(r"(?m)\| `(.*)` \| (\d+) \|$", page)
    assert len(rows) == page.count("` |") > 0
    sums = [re.sub("[A-Z_]+", r"${\g<0>:?}", terms) for terms, _ in rows]
    commands = [*map(read_source, TIMEOUT_SCRIPTS), *(f"echo $(({each}))" for each in sums)]
    printed = shell("\n".join(commands), "", ENVIRONMENT)
    assert [(terms, total) for (terms, _), total in zip(rows, printed.split(), strict=True)] == rows


def test_a_stuck_node_restarts_before_a_rollout_may_stop_the_next(shell):
    margin = "JOIN_TIMEOUT - STARTING_INSTANCE_TIMEOUT - STUCK_TIMEOUT - WRITE_TIMEOUT - 2 * FAST_INTERVAL"
    assert int(shell(f"echo $(({margin}))")) > 0


def test_no_other_script_has_a_timeout():
    """Waiting one second is how a loop polls."""
    assignment = r"(?i:timeout|interval|stagger) ?= ?"
    wait = r"\b(?:pause|sleep|supervise_for|request) "
    comparison = r'seconds\S* (?:"\S+ )?(?:-ge|-lt|>=) '
    place = f"{assignment}|{wait}|{comparison}"
    for path, text in read_sources().items():
        if not path.endswith(TIMEOUT_SCRIPTS):
            assert not re.findall(rf"(?:{place})(?![01]\b)\d+", strip_comments(text)), path
