"""`status` names the problems that the supervisors report."""

from datetime import UTC, datetime
from typing import Any

import pytest
from attrs import evolve
from deployed_cluster import Deployment

from aether_infra.applications import observed
from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.errors import CommandError
from aether_infra.operations import health
from aether_infra.operations.causes import CAUSES
from aether_infra.provisioning import outcome as verdict
from aether_infra.remote.management_api import ManagementApi, NoResponseError
from aether_infra.remote.member_list import read_membership

Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def api_key(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AETHER_API_KEY", next(iter(deployed.servers.keys)))


def publish(deployed: Deployment, words: str, node: str = "node-2") -> None:
    deployed.servers.config[f"aether-infra.problems.{node}"] = words


def check(deployed: Deployment) -> health.ClusterHealth:
    return health.check_cluster(ManagementApi.connect(deployed.url, "admin-key"))


def change_view(monkeypatch: pytest.MonkeyPatch, **changes: Any) -> None:
    monkeypatch.setattr(health, "read_views", lambda api, _: [evolve(read_membership(api), **changes)])


def time_out(*_: object) -> None:
    raise NoResponseError("timed out")


@pytest.mark.further(except_first=True)
@pytest.mark.parametrize(
    ("word", "expected"),
    [
        ("tmp-full", "$ aether-infra restart --all"),
        ("overloaded", "node-2, node-3: overloaded"),
        ("application-port", "the application port does not respond"),
        ("management-port", "the management port does not respond"),
        ("dns", "DNS does not resolve"),
        ("data-hung", "/data does not respond"),
        ("supervisor", "the supervisor has exited or hangs"),
        ("not-serving", "out of the load balancer"),
        ("new\x1b[2J", r"reports 'new\x1b[2J'"),
    ],
)
def test_status_fails_until_the_problem_is_gone(
    word: str, expected: str, deployed: Deployment, capsys: Capture
) -> None:
    for words, code in ((word, 1), ("-", 0)):
        publish(deployed, words)
        publish(deployed, words, "node-3")
        assert run(["status", "--url", deployed.url]) == code
        assert capsys.readouterr().err.count(expected) == code


def test_a_nearly_full_heap_is_a_warning(deployed: Deployment, capsys: Capture) -> None:
    publish(deployed, "heap")
    assert run(["status", "--url", deployed.url]) == 0
    assert "warning: node-2: over 80% of the heap" in capsys.readouterr().err


def test_a_hung_volume_is_not_also_called_full(deployed: Deployment) -> None:
    deployed.servers.config["aether-infra.node.node-2"] = "0 unwritable 0"
    assert "full or read-only" in check(deployed).problems[0]
    publish(deployed, "data-hung")
    [problem] = check(deployed).problems
    assert "/data does not respond" in problem


def test_the_report_of_a_disconnected_node_is_ignored(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish(deployed, "dns")
    change_view(monkeypatch, connected=["node-1", "node-3"])
    assert check(deployed).problems == ["node-2 is not connected to node-1"]


@pytest.mark.parametrize("symptom", ["has no leader", "writes are failing", "the check is incomplete"])
def test_the_cause_comes_before_its_symptom_and_no_restart_is_advised(
    symptom: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish(deployed, "dns tmp-full")
    if symptom == "has no leader":
        change_view(monkeypatch, leader="")
    elif symptom == "writes are failing":
        deployed.servers.accepts_writes = False
    else:
        monkeypatch.setattr(observed, "describe", time_out)
    found = check(deployed)
    assert "DNS" in found.problems[0]
    assert symptom in found.problems[-1]
    assert not found.remedies


@pytest.mark.further
@pytest.mark.parametrize(
    ("responds", "last_line", "is_named"),
    [
        (True, "not ready: there is no leader", True),
        (False, "not ready: there is no leader", True),
        (True, "problems: -", False),
        (True, "restarting the node: it has lost the quorum", False),
    ],
)
def test_a_node_that_cannot_write_reports_through_its_log(
    *, responds: bool, last_line: str, is_named: bool, deployed: Deployment, capsys: Capture
) -> None:
    prefix = f"[pod/aether-node-1/aether] {datetime.now(UTC).isoformat()} aether-infra:"
    log = f"{prefix} problems: overloaded\n{prefix} {last_line}\n"
    deployed.create("kubernetes", {"kubectl logs *": log, "down": [] if responds else ["pod/aether-node-1"]})
    deployed.servers.accepts_writes = False
    assert run(["status"]) == 1
    output = capsys.readouterr().err
    assert (f"aether-node-1: {CAUSES['overloaded'].summary}" in output) == is_named
    assert ("restart --all" in output) != is_named


@pytest.mark.further
def test_deploy_only_warns_about_overload(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    monkeypatch.setattr(verdict, "SETTLE_SECONDS", 0)
    deployed.create("kubernetes")
    publish(deployed, "overloaded application-port")
    found = verdict.wait_until_healthy(Target().find())
    assert found
    assert found.condition == "running, but overloaded"
    assert "warning: node-2: overloaded" in capsys.readouterr().err

    publish(deployed, "overloaded not-serving")
    with pytest.raises(CommandError, match="out of the load balancer"):
        verdict.wait_until_healthy(Target().find())


@pytest.mark.parametrize(
    ("other_problem", "commands"), [("-", ["aether-infra restart node-2"]), ("lost-state", []), ("dns", [])]
)
def test_a_node_without_the_state_is_named_and_restarted_only_if_that_is_sure_to_help(
    other_problem: str, commands: list[str], deployed: Deployment
) -> None:
    publish(deployed, "lost-state tmp-full")
    publish(deployed, other_problem, "node-3")
    found = check(deployed)
    assert any(each.startswith("node-2") and "state is missing" in each for each in found.problems)
    assert [command for remedy in found.remedies for command in remedy.steps] == commands
