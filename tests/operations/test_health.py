"""`status` combines Aether's view of a cluster with the platform's."""

import shlex
from datetime import UTC, datetime, timedelta
from typing import Any

import pytest
from deployed_cluster import (
    CASES,
    DROPLET,
    ECS,
    INSTANCE,
    LABELS,
    READY,
    TASKS,
    Deployment,
    task,
)

from aether_infra.cli import status
from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.errors import CommandError
from aether_infra.operations.health_result import CapacityError, UnhealthyError, UnreachableError
from aether_infra.provisioning import outcome as verdict
from aether_infra.remote.deployment import WrongClusterError
from aether_infra.remote.executables import AccessError

STOPPED = {"desiredStatus": "STOPPED", "lastStatus": "STOPPED", "stoppedReason": "CannotPullContainerError"}
REPLACED = STOPPED | {"stoppedReason": "Scaling activity"}
WAITING = {"state": {"waiting": {"reason": "ImagePullBackOff"}}}
POD = {"name": "aether-node-1", "uid": "p1", "labels": LABELS}
EVENT = {"type": "Warning", "involvedObject": {"name": "aether-node"}, "message": "exceeded quota"}
DOWN: dict[str, tuple[dict[str, Any], list[str]]] = {
    "aws": (
        {
            "aws ecs describe-tasks": {
                "tasks": [task("node-1", 1, **STOPPED), task("node-2", 2, **REPLACED)]
            },
            "aws ecs describe-services": {"services": [{"events": [{"message": "reached the vCPU limit"}]}]},
        },
        [
            "node-1 as down: it has no task. Its last task stopped: CannotPull",
            "Scaling activity. reached the vCPU limit",
            "no task. reached the vCPU limit",
        ],
    ),
    "aws-ec2": (
        {
            "aws ec2 describe-instances": {
                "Reservations": [{"Instances": [INSTANCE | {"State": {"Name": "stopped"}}]}]
            },
            "down": ["i-1"],
        },
        ["node-1 as down: stopped", "node-2 as down: it does not exist"],
    ),
    "azure-vm": (
        {
            "az network bastion list": [],
            "az vm get-instance-view": {"instanceView": {"statuses": [{"code": "PowerState/deallocated"}]}},
        },
        ["no Azure Bastion", "node-1 as down: PowerState/deallocated"],
    ),
    "droplets": (
        {"ssh root@192.0.2.1": None, "doctl compute droplet list": [DROPLET | {"status": "off"}]},
        ["node-1 as down: off"],
    ),
    "gcp-vm": ({"gcloud compute instances list": []}, ["node-3 as down: it does not exist"]),
    "kubernetes": (
        {
            "kubectl get pods": {"items": [{"metadata": POD, "status": {"containerStatuses": [WAITING]}}]},
            "kubectl get events": {"items": [EVENT, EVENT | {"type": "Normal", "message": "created"}]},
            "down": ["pod/aether-node-1"],
        },
        ["aether-node-1 as down: Pending: ImagePullBackOff", "aether-node-0 as down: exceeded quota"],
    ),
    "oracle-vm": (
        {
            "oci bastion bastion list": "",
            "oci compute instance list": {"data": [{"id": "i1", "lifecycle-state": "STOPPED"}]},
        },
        ["node-1 as down: STOPPED"],
    ),
}


def check_status() -> None:
    status.command.main([], "aether-infra status", standalone_mode=False)


@pytest.mark.emulated
@pytest.mark.parametrize("case", DOWN)
def test_status_shows_why_the_nodes_do_not_run(case: str, deployed: Deployment) -> None:
    answers, expected = DOWN[case]
    deployed.create(case, answers)
    with pytest.raises(UnhealthyError) as raised:
        check_status()
    assert [each for each in expected if each not in str(raised.value)] == []


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("answers", "expected"),
    [
        ({"fail": {"aws ssm start-session": "AccessDenied"}}, UnreachableError),
        ({"silent": [f"ecs:aether-shop_t{n}_t{n}-1" for n in (1, 2, 3)]}, UnhealthyError),
        ({"fail": {"aws ecs list-tasks": "AccessDenied"}}, AccessError),
        ({"aws sts get-caller-identity": {"Account": "999999999999"}}, WrongClusterError),
    ],
)
def test_status_tells_a_missing_route_from_dead_nodes(
    answers: dict[str, Any], expected: type[Exception], deployed: Deployment
) -> None:
    deployed.create("aws", answers)
    with pytest.raises(expected) as raised:
        check_status()
    assert type(raised.value) is expected


@pytest.mark.emulated
def test_status_names_a_restart_that_works_while_writes_fail(deployed: Deployment) -> None:
    order = ["node-2", "node-3", "node-1"]
    running = {node: task(node, int(node[-1])) for node in order}
    then = []
    for node in order:
        running[node] = task(node, 10 + len(then))
        then.append(["aws ecs update-service", {"aws ecs describe-tasks": {"tasks": [*running.values()]}}])
    deployed.create("aws", {"aws ecs update-service": {}, "then": then})
    deployed.servers.accepts_writes = False
    with pytest.raises(UnhealthyError, match="writes are failing") as raised:
        check_status()
    [remedy] = raised.value.remedies
    assert remedy.steps == ["aether-infra restart --all"]
    assert run(shlex.split(remedy.steps[0])[1:]) == 0
    assert deployed.values("aws ecs update-service", "--service") == [f"shop-{node}" for node in order]


MANAGER = '[cloud.manager]\nenabled = true\nimage = "m:1"'
WORKER = LABELS | {"aether-role": "worker"}
NEW = -24 * 60
"""The age in minutes of a pod that is still new when a test runs, however long after its collection."""


def pod(name: str, labels: dict[str, str], status: dict[str, Any]) -> dict[str, Any]:
    return {"metadata": {"name": name, "uid": name, "labels": labels}, "status": status}


def pods(*others: dict[str, Any]) -> dict[str, Any]:
    return {"kubectl get pods": {"items": [pod("aether-node-1", LABELS, READY), *others]}}


def unschedulable(minutes: int) -> dict[str, Any]:
    since = f"{datetime.now(UTC) - timedelta(minutes=minutes):%Y-%m-%dT%H:%M:%SZ}"
    return {"conditions": [{"type": "PodScheduled", "reason": "Unschedulable", "lastTransitionTime": since}]}


def failing_service(failed: int) -> dict[str, Any]:
    deployment = {"status": "PRIMARY", "desiredCount": 2, "runningCount": 1, "failedTasks": failed}
    return {
        "aws ecs describe-services": {"services": [{"deployments": [deployment]}]},
        "aws ecs describe-tasks": {"tasks": [*TASKS, task("workers", 9, **STOPPED)]},
    }


PENDING_MANAGER = pod("m", LABELS | {"app.kubernetes.io/name": "aether-manager"}, unschedulable(NEW))
WORKER_SERVICE = ("aws_ecs_service", {"name": "shop-workers", "cluster": ECS})


@pytest.mark.further
@pytest.mark.parametrize(
    ("case", "settings", "answers", "problem"),
    [
        ("kubernetes", MANAGER, pods(PENDING_MANAGER), "the manager is not running: Pending: Unschedulable"),
        ("kubernetes", MANAGER, pods(), "the manager is not running: the platform has not started it"),
        (
            "kubernetes",
            "min_nodes = 4\nmax_nodes = 4",
            pods(pod("w", WORKER, unschedulable(NEW))),
            "has 0 workers, but min_nodes asks for 1\n  the worker w is not ready: Pending: Unschedulable",
        ),
        (
            "kubernetes",
            "",
            pods(pod("w", WORKER, {"containerStatuses": [WAITING]})),
            "the worker w does not start: Pending: ImagePullBackOff",
        ),
        ("kubernetes", "", pods(pod("w", WORKER, unschedulable(60))), "the worker w does not start"),
        (
            "aws",
            "",
            failing_service(2),
            "the new tasks of shop-workers do not start: CannotPullContainerError",
        ),
        (
            "aws",
            MANAGER,
            failing_service(0) | {"fail": {"aws ssm start-session": "AccessDenied"}},
            "the manager is not",
        ),
    ],
    ids=["pending manager", "no manager", "few workers", "bad image", "no capacity", "bad task", "no route"],
)
def test_a_cluster_without_its_manager_or_its_workers_is_not_healthy(
    case: str, settings: str, answers: dict[str, Any], problem: str, deployed: Deployment
) -> None:
    deployed.create(case, answers, settings=settings, resources=[WORKER_SERVICE])
    with pytest.raises(CapacityError, match=problem):
        check_status()


@pytest.mark.further
def test_workers_that_are_starting_or_were_replaced_are_no_problem(deployed: Deployment) -> None:
    creating = {"containerStatuses": [{"state": {"waiting": {"reason": "ContainerCreating"}}}]}
    statuses = [creating, unschedulable(NEW), unschedulable(60) | {"phase": "Failed"}]
    deployed.create("kubernetes", pods(*(pod(f"w{n}", WORKER, each) for n, each in enumerate(statuses))))
    assert run(["status"]) == 0


@pytest.mark.further
def test_the_deployed_configuration_decides_what_must_run(deployed: Deployment) -> None:
    deployed.create("aws", settings=f"min_nodes = 4\nmax_nodes = 6\n{MANAGER}")
    runtime = {"core_nodes": 3, "min_nodes": 3, "scaling": None}
    deployed.write_state("aws", {"runtime": runtime}, CASES["aws"][2])
    assert run(["status"]) == 0


@pytest.mark.further
def test_status_needs_no_permission_to_query_the_workers(
    deployed: Deployment, capsys: pytest.CaptureFixture[str]
) -> None:
    deployed.create(
        "aws", {"fail": {"aws ecs describe-services": "AccessDenied"}}, resources=[WORKER_SERVICE]
    )
    assert run(["status"]) == 0
    assert "the workers was not checked" in capsys.readouterr().err


@pytest.mark.further
def test_the_verdict_of_deploy_waits_longer_for_the_manager_and_then_fails(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(verdict, "SETTLE_SECONDS", 0)
    monkeypatch.setattr(verdict, "PAUSE_SECONDS", 0)
    starts = [
        ["kubectl get secret", {}],
        ["kubectl get secret", pods(PENDING_MANAGER | {"status": READY})],
    ]
    deployed.create("kubernetes", pods(PENDING_MANAGER) | {"then": starts}, settings=MANAGER)
    assert verdict.wait_until_healthy(Target().find())
    assert len(deployed.calls("kubectl get secret")) == 2

    monkeypatch.setattr(verdict, "CAPACITY_SECONDS", 0)
    deployed.create("kubernetes", pods(PENDING_MANAGER), settings=MANAGER)
    with pytest.raises(CommandError, match="the manager is not running"):
        verdict.wait_until_healthy(Target().find())


@pytest.mark.further
@pytest.mark.parametrize(("before", "after"), [("", '"node-1"'), ('"node-3"', '"node-1", "node-3"')])
def test_a_first_node_without_a_task_is_offered_another_zone(
    deployed: Deployment, capsys: pytest.CaptureFixture[str], before: str, after: str
) -> None:
    tasks = [task("node-2", 2), task("node-3", 3)]
    deployed.create(
        "aws",
        DOWN["aws"][0]
        | {
            "aws ecs describe-tasks": {"tasks": tasks},
            "down": [f"ecs:aether-shop_t{each}_t{each}-1" for each in (2, 3)],
        },
        settings=f"relocated_nodes = [{before}]",
    )
    assert run(["status"]) == 1
    error = capsys.readouterr().err
    assert "node-1 is away" in error
    assert error.endswith(f"set cloud.aws.relocated_nodes = [{after}]\n  $ aether-infra deploy\n")
