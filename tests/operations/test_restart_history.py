"""`status` lists each recent restart once, with its reason."""

import random
import time
from datetime import UTC, datetime
from typing import Any

import pytest
from deployed_cluster import LABELS, READY, TASKS, Deployment, task

from aether_infra.cli.main import run
from aether_infra.operations.restart_history import STOPPED, WITHOUT_NOTICE, parse_restarts

Capture = pytest.CaptureFixture[str]
THEN = int(time.time()) - 3600
FULL_HEAP = "Java exited with status 3: its heap was full"


def iso(seconds: int) -> str:
    return f"{datetime.fromtimestamp(seconds, UTC):%Y-%m-%dT%H:%M:%SZ}"


def list_restarts(capsys: Capture) -> list[list[str]]:
    assert run(["status"]) == 0
    return [line.split(maxsplit=2) for line in capsys.readouterr().out.partition("REASON\n")[2].splitlines()]


def stopped(
    node: str, number: int, at: object, reason: str = "Essential container in task exited"
) -> dict[str, Any]:
    container = {"name": "aether", "exitCode": 137, "reason": "OutOfMemoryError"}
    state = {"desiredStatus": "STOPPED", "lastStatus": "STOPPED", "stoppedReason": reason}
    return task(node, number, executionStoppedAt=at, containers=[container], **state)


@pytest.mark.further
def test_ecs_adds_what_the_supervisors_cannot_know(deployed: Deployment, capsys: Capture) -> None:
    tasks = [
        stopped("node-1", 4, iso(THEN + 5)),
        stopped("node-2", 5, iso(THEN + 20)),
        stopped("workers", 6, THEN + 30.5),
        stopped("workers", 7, iso(THEN), "Scaling activity initiated by (deployment ecs-svc/1)"),
    ]
    deployed.create("aws", {"aws ecs describe-tasks": {"tasks": [*TASKS, *tasks]}})
    deployed.servers.config |= {
        "aether-infra.restarts.node-1": f"1 {THEN - 86400} too old;2 {THEN} {FULL_HEAP} [state=dead]",
        "aether-infra.restarts.node-2": f"1 {THEN + 10} it has lost the quorum;2 {THEN + 90} {WITHOUT_NOTICE}",
    }
    killed = "the platform reports: Essential container in task exited, OutOfMemoryError, exit code 137"
    assert list_restarts(capsys) == [
        [iso(THEN), "node-1", FULL_HEAP],
        [iso(THEN + 10), "node-2", "it has lost the quorum"],
        [iso(THEN + 20), "node-2", killed],
        [iso(THEN + 30), "t6", killed],
    ]


@pytest.mark.further
def test_kubernetes_reports_the_oom_kill_of_a_node_without_a_history(
    deployed: Deployment, capsys: Capture
) -> None:
    containers = [
        {"name": name, "lastState": {"terminated": {"reason": reason, "exitCode": 137, "finishedAt": at}}}
        for name, reason, at in [
            ("aether", "OOMKilled", iso(THEN)),
            ("agent", "ContainerStatusUnknown", None),
        ]
    ]
    metadata = {"name": "aether-node-1", "uid": "p1", "labels": LABELS}
    pod = {"metadata": metadata, "status": READY | {"containerStatuses": containers}}
    deployed.create("kubernetes", {"kubectl get pods": {"items": [pod]}})
    reason = "the platform reports: OOMKilled, exit code 137 of the container aether"
    assert list_restarts(capsys) == [[iso(THEN), "aether-node-1", reason]]


def test_a_damaged_entry_hides_no_other() -> None:
    generator = random.Random(1)  # noqa: S311 - seeded test data
    pieces = ["1 ", " ", "9" * 10, "9" * 30, "²", "-", "[", "]", ";", "\n", "\0", "reason"]
    for _ in range(2000):
        damaged = "".join(generator.choices(pieces, k=generator.randrange(10)))
        first, *_, last = parse_restarts("node-1", f"1 5 first [a [b]];{damaged};3 {THEN} {FULL_HEAP}")
        assert (first.reason, last.reason, last.time.timestamp()) == ("first", FULL_HEAP, THEN)


@pytest.mark.further
def test_the_platform_says_why_it_stopped_a_container(deployed: Deployment, capsys: Capture) -> None:
    unhealthy = stopped("node-1", 4, iso(THEN + 30), "Task failed container health checks")
    deployed.create("aws", {"aws ecs describe-tasks": {"tasks": [TASKS[2], unhealthy]}})
    deployed.servers.config["aether-infra.restarts.node-1"] = f"1 {THEN - 100} {STOPPED};2 {THEN} {STOPPED}"
    update, failure = (reason for _, _, reason in list_restarts(capsys))
    assert update == STOPPED
    assert failure.startswith("the platform reports: Task failed container health checks")


@pytest.mark.further
def test_an_incomplete_list_says_so(deployed: Deployment, capsys: Capture) -> None:
    ended = {"terminated": {"reason": "Error", "exitCode": 1, "finishedAt": iso(THEN)}}
    status = READY | {"containerStatuses": [{"name": "aether", "restartCount": 2, "lastState": ended}]}
    pod = {"metadata": {"name": "aether-node-1", "uid": "p1", "labels": LABELS}, "status": status}
    deployed.create("kubernetes", {"kubectl get pods": {"items": [pod]}})
    deployed.servers.config |= {
        "aether-infra.restarts.node-1": f"5 {THEN} a;6 {THEN + 1} b;7 {THEN + 2} c",
        "aether-infra.restarts.node-2": f"1 {THEN} a;2 {THEN + 1} b",
        "aether-infra.restarts.node-3": f"8 {THEN - 86400} too old;9 {THEN} a",
    }
    assert run(["status"]) == 0
    assert capsys.readouterr().out.endswith(
        ": 1 earlier restart of aether-node-1, 4 earlier restarts of node-1.\n"
    )
