"""`status`, `deploy` and `logs` say why a node does not start or is not ready."""

import json
import re
import subprocess
from datetime import UTC, datetime
from importlib.resources import files
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest
from deployed_cluster import LABELS, READY, TASKS, Deployment, Servers, task

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.operations.merged_logs import CANNOT_START, JOINED, NOT_READY, SERVING
from aether_infra.operations.platform_health import START_REMEDY
from aether_infra.provisioning import node_watch
from aether_infra.remote.management_api import ApiError, ManagementApi

CAUSE = "java.lang.UnsatisfiedLinkError: failed to map segment"
FATAL = CANNOT_START + CAUSE
LEADERLESS = f"{NOT_READY}the core nodes have no leader"
LOG_RULE = {"destinations": [{"log_analytics": [{"workspace_resource_id": "w"}]}]}


def list_pods(container: dict[str, Any]) -> dict[str, Any]:
    statuses = [READY, {"phase": "Running", "containerStatuses": [container]}, READY]
    pods = [
        {
            "metadata": {"name": f"aether-node-{number}", "uid": f"p{number}", "labels": LABELS},
            "status": status,
        }
        for number, status in enumerate(statuses)
    ]
    return {"kubectl get pods": {"items": pods}}


def create(deployed: Deployment, case: str, *lines: str, **others: Any) -> None:
    """Create a cluster whose node 1 runs on its platform, and has logged some lines."""
    now = datetime.now(UTC)
    time = now.isoformat()
    answers = {
        "aws ecs describe-tasks": {"tasks": [*TASKS[:2], task("node-1", 1, healthStatus="UNKNOWN")]},
        "aws ecs describe-services": {"services": []},
        "aws logs filter-log-events": {
            "events": [
                {"timestamp": int(now.timestamp() * 1000), "logStreamName": stream, "message": line}
                for stream in ("node-1/aether/t1", "ip-10-0-1-5.us-west-2.compute.internal")
                for line in lines
            ]
        },
        "az vm get-instance-view": {"statuses": [{"code": "PowerState/running"}]},
        "az monitor log-analytics workspace show": {"customerId": "c"},
        "az monitor log-analytics query": [
            {"TimeGenerated": time, "Computer": "shop-node-1", "SyslogMessage": line} for line in lines
        ],
        "gcloud logging read *": [
            {"timestamp": time, "jsonPayload": {"instance": {"name": "shop-node-1"}, "message": line}}
            for line in reversed(lines)
        ],
        "kubectl logs *": "\n".join(f"[pod/aether-node-1/aether] {time} {line}" for line in lines),
        "oci compute instance list": {"data": [{"id": "i1", "lifecycle-state": "RUNNING"}]},
        "ssh root@192.0.2.1": "\n".join(
            json.dumps({"__REALTIME_TIMESTAMP": int(now.timestamp() * 1e6), "MESSAGE": line})
            for line in lines
        ),
    }
    resources = [("azurerm_monitor_data_collection_rule", LOG_RULE)]
    deployed.create(case, answers | list_pods({}) | others, resources=resources)


@pytest.fixture(autouse=True)
def without_node_1(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
    """The other nodes respond, and cannot write, for which `status` normally advises a restart."""
    answer = Servers.answer
    status = {
        "nodeId": "node-2",
        "cluster": {"leaderId": "node-2", "nodes": [{"id": "node-2"}, {"id": "node-3"}]},
    }

    def respond(servers: Servers, method: str, path: str, body: bytes) -> Any:
        return status if path == "/api/status" else answer(servers, method, path, body)

    monkeypatch.setattr(Servers, "answer", respond)
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    deployed.servers.accepts_writes = False


def watch_deployment() -> None:
    watch = node_watch.NodeWatch(Target().find().section)
    watch.query()


@pytest.mark.further
@pytest.mark.parametrize(
    "case",
    [
        "gcp-vm",
        *(
            pytest.param(each, marks=pytest.mark.emulated)
            for each in ("aws", "aws-ec2", "azure-vm", "droplets", "kubernetes")
        ),
    ],
)
def test_each_command_shows_a_fatal_error(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, case, JOINED, FATAL, LEADERLESS)
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert f"Its log says: the node cannot start: {CAUSE}\n" in error
    assert error.endswith("$ aether-infra deploy\n")
    assert "restart --all" not in error

    watch_deployment()
    assert CAUSE in capsys.readouterr().err

    node = "aether-node-1" if case == "kubernetes" else "node-1"
    assert run(["logs", "--node", node, "--level", "error"]) == 0
    assert capsys.readouterr().out.endswith(f"{FATAL}\n")


@pytest.mark.parametrize("case", ["aws", "gcp-vm"])
def test_status_names_the_slot_for_which_the_others_wait(case, deployed, monkeypatch, capsys) -> None:
    """No Aether runs until all three slots can form a cluster, so only the supervisors' logs know the cause."""
    waiting = "waiting for node-3, which does not respond, to form a cluster"
    create(deployed, case, NOT_READY + waiting)
    config = Path("aether.toml")
    config.write_text(config.read_text("utf-8").replace("1.0.0-alpha", "1.0.0-rc4"), "utf-8")
    monkeypatch.setattr(ManagementApi, "send", Mock(side_effect=ApiError("connection refused")))
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert f"Its log says: {waiting}" in error
    assert "first core node" not in error


def list_bundle_errors() -> list[str]:
    """The lines with which the start command and a VM's download fail."""
    lines = []
    for path in ("bundle/unpack.sh.in", "cluster/deployed/download.sh.in"):
        script = files("aether_infra").joinpath(path).read_text("utf-8")
        [line] = re.findall(r'echo "(.*\$1)" >&2', script)
        lines += [line.replace("$1", cause) for cause in re.findall(r"\bfail '(.*?)'", script)]
    return sorted({*lines})


def log_repairs_error() -> str:
    """The line of a node whose repairs do not fit its build of Aether."""
    script = files("aether_infra").joinpath("bundle/supervisor/main/load-repairs.sh").read_text("utf-8")
    others = """
        log() { echo "aether-infra: $*"; }; lacks_repairs() { :; }; record_restart() { :; }; pause() { :; }
        explain_missing_repairs() { echo 'unknown class'; }
    """
    command = ["/bin/sh", "-c", f"{script}{others}exit_if_unrepaired"]
    return subprocess.run(command, capture_output=True, text=True, timeout=30, check=False).stdout.strip()


@pytest.mark.further
@pytest.mark.parametrize("line", list_bundle_errors())
def test_status_quotes_an_error_about_the_bundle(
    line: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, "gcp-vm", "curl: (22) The requested URL returned error: 403", line)
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert f"Its log says: the node cannot start: {line.removeprefix(CANNOT_START)}\n" in error
    assert START_REMEDY in error


@pytest.mark.further
@pytest.mark.parametrize("case", ["aws", "gcp-vm", "kubernetes"])
def test_status_quotes_how_to_run_another_build(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, case, log_repairs_error(), LEADERLESS)
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert re.search("cannot start: the repairs of Aether do not load: unknown class.*repairs = false", error)
    assert START_REMEDY in error


def test_a_failed_download_is_forgotten_once_the_supervisor_runs(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, "gcp-vm", f"{CANNOT_START}cannot download its bundle", LEADERLESS)
    watch_deployment()
    error = capsys.readouterr().err
    assert "Its log says: the core nodes have no leader\n" in error
    assert "cannot start" not in error


@pytest.mark.further
def test_the_cause_is_shown_if_no_node_responds(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, "gcp-vm", FATAL, down=["shop-node-1"])
    assert run(["status"]) == 1
    assert f"node-1 as down: Its log says: the node cannot start: {CAUSE}" in capsys.readouterr().err


@pytest.mark.parametrize("case", ["gcp-vm", "kubernetes"])
def test_deploy_names_a_missing_leader_and_no_error_that_is_over(
    case: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, case, FATAL, JOINED, LEADERLESS)
    watch_deployment()
    error = capsys.readouterr().err
    assert "Its log says: the core nodes have no leader\n" in error
    assert CAUSE not in error


@pytest.mark.further
@pytest.mark.parametrize(
    ("container", "expected"),
    [
        ({"state": {"waiting": {"reason": "ErrImagePull"}}}, "ErrImagePull"),
        (
            {"state": {"terminated": {"reason": "Error", "message": f"a stack trace\n{FATAL}\n"}}},
            f"Error: {FATAL}",
        ),
    ],
)
def test_a_pod_is_explained_without_its_logs(
    container: dict[str, Any], expected: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, "kubernetes", **list_pods(container))
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert f"{expected}\n" in error
    assert "restart --all" not in error
    assert ["aether-node-1"] not in [call["words"] for call in deployed.calls("kubectl logs")]


@pytest.mark.further
@pytest.mark.parametrize(
    ("case", "expected"),
    [
        ("gcp-vm", "PERMISSION_DENIED"),
        pytest.param("oracle-vm", "sudo journalctl", marks=pytest.mark.emulated),
    ],
)
def test_status_says_why_it_cannot_read_the_logs(
    case: str, expected: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, case, fail={"gcloud logging read": "PERMISSION_DENIED"})
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert "node-1 is not connected to node-2" in error
    assert expected in error.partition("the logs cannot be read: ")[2]


@pytest.mark.parametrize(
    ("container", "line"),
    [
        ({}, "Running. Its log says: it is starting, and joining the cluster"),
        ({"state": {"waiting": {"reason": "ContainerCreating"}}}, "ContainerCreating"),
    ],
)
def test_a_normal_start_does_not_read_like_a_failure(
    container: dict[str, Any], line: str, deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    lines = [] if container else [f"{NOT_READY}it is starting, and joining the cluster"]
    create(deployed, "kubernetes", *lines, **list_pods(container))
    watch_deployment()
    error = capsys.readouterr().err
    assert error.startswith("  [aether-node-1] is starting: ")
    assert error.endswith(f"{line}\n")


def test_a_reason_is_forgotten_once_the_node_serves_again(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    create(deployed, "droplets", JOINED, LEADERLESS, SERVING)
    watch_deployment()
    assert "[node-1]" not in capsys.readouterr().err


CRASHING = {
    "state": {"waiting": {"reason": "CrashLoopBackOff"}},
    "lastState": {"terminated": {"reason": "Error", "message": FATAL}},
}


@pytest.mark.parametrize(
    ("container", "uid", "seconds", "gives_up"),
    [
        pytest.param(CRASHING, "new", 0, True, id="a new pod keeps crashing"),
        pytest.param(CRASHING, "new", 600, False, id="it has only just crashed"),
        pytest.param(CRASHING, "p1", 0, False, id="the update may repair an old pod"),
        pytest.param(
            {"state": {"waiting": {"reason": "ErrImagePull"}}}, "new", 0, False, id="the image may appear"
        ),
    ],
)
def test_deploy_advises_the_revert_at_once_and_gives_up_only_on_its_own_crash(
    *,
    container: dict[str, Any],
    uid: str,
    seconds: int,
    gives_up: bool,
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
) -> None:
    monkeypatch.setattr(node_watch, "CRASH_SECONDS", seconds)
    monkeypatch.setattr(node_watch, "PAUSE_SECONDS", 600)
    pods = list_pods(container)
    deployed.create("kubernetes", pods)
    watch = node_watch.NodeWatch(Target().find().section)
    watch.query()
    assert node_watch.REVERT in capsys.readouterr().err
    pods["kubectl get pods"]["items"][1]["metadata"]["uid"] = uid
    deployed.create("kubernetes", pods)
    watch.query()
    assert watch.refresh() == (f"aether-node-1 cannot start: {CAUSE}" if gives_up else "")
