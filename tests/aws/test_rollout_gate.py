"""The rollout gate against a small model of ECS and a cluster. Time passes only while the gate sleeps."""

import ast
import json
import subprocess
import sys
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from unittest.mock import Mock

import boto3
import pytest
from attrs import evolve
from botocore.exceptions import ClientError
from ecs_clients import Ecs
from hypothesis import given, settings
from hypothesis import strategies as st

from aether_infra.aws.constructs.lambda_function import _pack, read_sources
from aether_infra.aws.constructs.rollout import ACTIONS, SERVICE_ACTIONS, UNSCOPED_ACTIONS
from aether_infra.aws.deployed import rollout_gate
from aether_infra.aws.deployed.fargate.recovery import resume_service
from aether_infra.aws.deployed.fargate.services import Services
from aether_infra.aws.deployed.fargate.update import Gate
from aether_infra.aws.deployed.fargate.waiting import RolloutError
from aether_infra.cluster.quorum import UNKNOWN

SIZES = [3, 5, 7]


def error(code: str) -> ClientError:
    return ClientError({"Error": {"Code": code, "Message": "no"}}, "DescribeServices")


@settings(max_examples=30)
@given(data=st.data(), size=st.sampled_from(SIZES))
def test_never_more_than_one_core_node_is_down(data: st.DataObject, size: int) -> None:
    ecs = Ecs(size, delay=lambda: data.draw(st.integers(1, 200)))
    ecs.form()
    for name in ecs.names:
        ecs.wait(name, ecs.update(name))
    assert ecs.most_down == 1
    assert ecs.healthy() == set(ecs.names)


@pytest.mark.parametrize("size", SIZES)
def test_the_first_core_nodes_start_one_at_a_time(size: int) -> None:
    ecs = Ecs(size)
    for name in ecs.names:
        ecs.wait(name, ecs.update(name))
        assert name in ecs.healthy()


@pytest.mark.parametrize(("size", "new_size"), [(3, 5), (3, 7), (5, 7)])
def test_a_cluster_gets_more_core_nodes(size: int, new_size: int) -> None:
    ecs = Ecs(size)
    ecs.form()
    ecs.size = new_size
    for name in ecs.names:
        ecs.wait(name, ecs.update(name))
    assert ecs.healthy() == set(ecs.names)


def test_a_cluster_whose_nodes_all_fail_can_be_repaired() -> None:
    ecs = Ecs()
    for name in ecs.names:
        ecs.update(name, joins_after=10**6)
    for name in ecs.names:
        ecs.wait(name, ecs.update(name))
    assert ecs.healthy() == set(ecs.names)


def test_the_quorum_is_kept_if_another_core_node_has_failed() -> None:
    ecs = Ecs()
    ecs.form()
    ecs.update("node-3", joins_after=10**6)
    ecs.wait("node-1", ecs.update("node-1"))
    with pytest.raises(RolloutError, match="because node-3 has not rejoined"):
        ecs.wait_before_rollout(next_service="node-2")
    assert ecs.healthy() == {"node-1", "node-2"}


@pytest.mark.parametrize("size", SIZES)
def test_a_node_that_is_down_is_updated_before_the_first_one(size: int) -> None:
    ecs = Ecs(size)
    ecs.form()
    ecs.update("node-3", joins_after=10**6)
    ecs.wait_before_rollout(task_definitions={name: f"new/{name}" for name in ecs.names})
    assert ecs.healthy() == set(ecs.names)
    assert [name for name in ecs.names if ecs.tasks[name][-1].definition.startswith("new/")] == ["node-3"]


def test_a_node_that_stays_down_stops_the_rollout_before_the_first_one() -> None:
    ecs = Ecs(5)
    ecs.form()
    definition = ecs.update("node-3", joins_after=10**6)
    ecs.delay = lambda: 10**6  # A replacement does not join either.
    event = {"task_definitions": {"node-3": definition}, "how_to_override": "Or override."}
    with pytest.raises(RolloutError, match=r"because node-3 has not rejoined.* apply again. Or override."):
        ecs.wait_before_rollout(**event)
    ecs.wait_before_rollout(**event, allow_destructive=True)


def test_the_override_skips_only_a_node_that_the_quorum_did_not_need() -> None:
    ecs = Ecs()
    ecs.form()

    def check(name: str, *, may_skip: bool = True) -> str:
        return json.dumps(
            ecs.wait_before_rollout(next_service=name, allow_destructive=True, may_skip=may_skip)
        )

    definition = ecs.update("node-2", joins_after=10**6)
    assert "has not rejoined" in ecs.wait("node-2", definition, check_result=check("node-2"))
    assert check("node-2", may_skip=False) == check("node-1") == "false"
    ecs.errors.append(error("ServerException"))
    assert check("node-2") == "false"
    ecs.stop("node-3")
    with pytest.raises(RolloutError):
        ecs.wait("node-2", definition, check_result=check("node-2"))


def test_a_stale_read_does_not_restart_a_node_again(monkeypatch: pytest.MonkeyPatch) -> None:
    ecs = Ecs()
    ecs.form()
    stale_until = ecs.now + 30
    find_tasks = Services.find_tasks
    monkeypatch.setattr(
        Services,
        "find_tasks",
        lambda *given: [] if "node-1" in given and ecs.now < stale_until else find_tasks(*given),
    )
    ecs.wait_before_rollout(next_service="node-2")
    assert ecs.most_down == 0


@pytest.mark.parametrize(
    ("name", "state", "is_running", "is_deployed"),
    [
        ("node-1", "FAILED", False, True),
        ("node-1", "FAILED", True, False),
        ("node-1", "IN_PROGRESS", False, False),
        ("other", "FAILED", False, False),
    ],
)
def test_only_a_core_node_that_ecs_has_given_up_is_deployed_again(
    name: str, state: str, *, is_running: bool, is_deployed: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    ecs = Ecs()
    ecs.update(name)
    ecs.deployments[name][0]["rolloutState"] = state
    if not is_running:
        ecs.stop(name)
    monkeypatch.setattr(rollout_gate, "boto3", SimpleNamespace(client=lambda *_, **__: ecs))
    monkeypatch.setattr(rollout_gate, "time", ecs)
    monkeypatch.setenv("CLUSTER", json.dumps({"cluster": "shop", "core_services": ecs.names}))
    event = {"source": "aws.ecs", "resources": [f"arn:aws:ecs:us-west-2:123456789012:service/shop/{name}"]}
    rollout_gate.handler(event, SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000))
    assert len(ecs.deployments[name]) == 1 + is_deployed


def test_a_node_that_does_not_rejoin_stops_the_rollout() -> None:
    ecs = Ecs()
    ecs.form()
    definition = ecs.update("node-1", joins_after=10**6)
    with pytest.raises(
        RolloutError, match=r"node-1 has not rejoined .* RUNNING and UNKNOWN.* were not changed"
    ):
        ecs.wait("node-1", definition)
    assert ecs.healthy() == {"node-2", "node-3"}


@pytest.mark.parametrize("desired_status", ["RUNNING", "STOPPED"])
def test_a_node_has_not_rejoined_while_its_old_task_remains(desired_status: str) -> None:
    ecs = Ecs()
    ecs.form()
    definition = ecs.update("node-1")
    old, _ = ecs.tasks["node-1"]
    old.exits_after = 10**6
    if desired_status == "RUNNING":
        old.stopped = None
    with pytest.raises(RolloutError, match="its new task is RUNNING and HEALTHY, 1 old tasks are left"):
        ecs.wait("node-1", definition)
    old.stopped = ecs.now
    old.exits_after = 300
    assert ecs.wait("node-1", definition) is None
    assert old.has_exited(ecs.now)


def test_a_failed_deployment_is_reported_with_its_reason() -> None:
    ecs = Ecs()
    ecs.form()
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.sleep(100)
    ecs.stop("node-1", "Essential container in task exited")
    ecs.deployments["node-1"][1] |= {
        "status": "PRIMARY",
        "rolloutStateReason": "rolling back to deployment-1",
    }
    ecs.deployments["node-1"][0]["status"] = "ACTIVE"
    with pytest.raises(
        RolloutError, match=r"rolling back .* Essential container .* aether exited with status 1"
    ):
        ecs.wait("node-1", definition)


def test_a_failed_deployment_is_retried() -> None:
    """ECS starts no more tasks once a first deployment has failed, and Terraform sees nothing to change."""
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.sleep(100)
    ecs.stop("node-1", "ResourceInitializationError: unable to pull secrets")
    ecs.deployments["node-1"][0] |= {"rolloutState": "FAILED", "rolloutStateReason": "tasks failed to start"}
    ecs.wait("node-1", definition)
    assert ecs.healthy() == {"node-1"}


def test_a_stale_read_of_a_failed_deployment_does_not_fail_its_retry(monkeypatch: pytest.MonkeyPatch) -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.deployments["node-1"][0]["rolloutState"] = "FAILED"
    update_service = ecs.update_service

    def update_later(_: Ecs, **given: object) -> None:
        ecs.scheduled[ecs.now + 50] = partial(update_service, **given)

    monkeypatch.setattr(Ecs, "update_service", update_later)
    ecs.wait("node-1", definition)
    assert ecs.healthy() == {"node-1"}


def test_a_stale_read_of_the_previous_task_is_not_a_rejoin() -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=0)
    ecs.scheduled[50] = lambda: ecs.update_service(cluster="shop", service="node-1", forceNewDeployment=True)
    ecs.wait("node-1", definition)
    assert [task.healthy(ecs.now) for task in ecs.tasks["node-1"]] == [False, True]


def test_a_stale_read_of_a_lost_quorum_lets_no_node_stop() -> None:
    ecs = Ecs(delay=lambda: 50)
    ecs.form()
    ecs.update("node-2", joins_after=0)
    ecs.update("node-3", joins_after=0)
    ecs.wait_before_rollout()
    assert ecs.healthy() == set(ecs.names)


def test_a_stale_read_does_not_hide_that_ecs_has_given_up() -> None:
    ecs = Ecs()
    ecs.update("node-1")
    ecs.stop("node-1")
    ecs.scheduled[50] = lambda: ecs.deployments["node-1"][0].update(rolloutState="FAILED")
    resume_service({"resources": ["shop/node-1"]}, ecs.names, Services("shop", ecs, None), ecs)
    assert len(ecs.deployments["node-1"]) == 2


def test_a_healthy_task_of_another_definition_is_not_a_rejoin() -> None:
    ecs = Ecs()
    ecs.form()
    with pytest.raises(RolloutError, match="node-1 does not run new/node-1"):
        ecs.wait("node-1", "new/node-1")


def test_neither_of_two_nodes_that_may_vote_is_updated_first() -> None:
    ecs = Ecs()
    ecs.form()
    ecs.update("node-2", joins_after=10**6)
    ecs.update("node-3", joins_after=10**6)
    with pytest.raises(RolloutError, match="because node-2, node-3 is down or unhealthy"):
        ecs.wait_before_rollout(task_definitions=dict.fromkeys(ecs.names, "new"))
    assert "new" not in {tasks[-1].definition for tasks in ecs.tasks.values()}


@pytest.mark.parametrize(("size", "up", "is_skipped"), [(5, 3, True), (5, 2, False), (4, 2, False)])
def test_the_override_skips_a_node_only_while_a_quorum_is_up(size: int, up: int, *, is_skipped: bool) -> None:
    ecs = Ecs(size)
    ecs.form()
    for name in ecs.names[:-up]:
        ecs.stop(name)
    assert ecs.wait_before_rollout(allow_destructive=True, may_skip=True) == is_skipped


def test_a_deployment_that_fails_during_the_wait_is_not_retried() -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.scheduled[300] = lambda: ecs.deployments["node-1"][0].update(rolloutState="FAILED")
    with pytest.raises(RolloutError, match="the deployment of node-1 failed"):
        ecs.wait("node-1", definition)


CANNOT_START = "the node cannot start: its bundle is missing or damaged"


def fail_start(ecs: Ecs, log: tuple[str, ...] | None = (f"aether-infra: {CANNOT_START}", "exiting")) -> None:
    ecs.stop("node-1", "Essential container in task exited")
    ecs.tasks["node-1"][-1].log = log


def test_a_node_that_cannot_start_stops_the_update_at_once() -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.scheduled[100] = partial(fail_start, ecs)
    with pytest.raises(RolloutError, match=f'node-1 has exited with "{CANNOT_START}"'):
        ecs.wait("node-1", definition)
    assert ecs.now == 100


def test_a_failed_deployment_quotes_its_node() -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=10**6)
    fail_start(ecs)
    ecs.scheduled[100] = lambda: ecs.deployments["node-1"][0].update(rolloutState="FAILED")
    with pytest.raises(RolloutError, match=f'failed.*exited with status 1, "{CANNOT_START}"'):
        ecs.wait("node-1", definition)


def test_a_start_that_failed_before_this_apply_does_not_stop_it() -> None:
    ecs = Ecs()
    definition = ecs.update("node-1")
    fail_start(ecs)
    ecs.tasks["node-1"].append(evolve(ecs.tasks["node-1"][0], arn="next", started=200, stopped=None))
    assert ecs.wait("node-1", definition) is None


def test_an_unreadable_log_leaves_the_reason_of_ecs() -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.scheduled[100] = partial(fail_start, ecs, None)
    with pytest.raises(RolloutError, match=r"aether exited with status 1\. Later nodes"):
        ecs.wait("node-1", definition)


QUOTA = "was unable to place a task. Reason: You've reached the limit on the number of vCPUs you can run concurrently."
NO_ROLE = "failed to launch a task with (error ECS was unable to assume the role)."


@pytest.mark.parametrize(("event", "advice"), [(QUOTA, "higher Fargate quota"), (NO_ROLE, "it has no logs")])
@pytest.mark.parametrize("outcome", ["timeout", "failure", "rollback"])
def test_the_gate_reports_why_ecs_cannot_launch_a_task(event: str, advice: str, outcome: str) -> None:
    ecs = Ecs()
    ecs.form()
    ecs.launch_failure = event
    definition = ecs.update("node-1")
    new, old = ecs.deployments["node-1"]

    def trip_circuit_breaker() -> None:
        new["rolloutState"] = "FAILED"
        if outcome == "rollback":
            new["status"] = "ACTIVE"
            old.update(status="PRIMARY", rolloutStateReason="rolling back to deployment-0")
            ecs.report("node-1", "has started 1 tasks: (task earlier).")

    if outcome != "timeout":
        ecs.scheduled[ecs.now + 300] = trip_circuit_breaker
    with pytest.raises(RolloutError, match=advice) as stopped:
        ecs.wait("node-1", definition)
    assert f'ECS reports "(service node-1) {event[:-1]}"' in str(stopped.value)
    assert "Read the node's logs" not in str(stopped.value)

    ecs.launch_failure = ""
    assert ecs.wait("node-1", ecs.update("node-1")) is None


@pytest.mark.parametrize("has_containers", [True, False])
def test_only_a_node_that_has_run_has_logs_and_a_solved_failure_is_not_reported(
    *, has_containers: bool
) -> None:
    ecs = Ecs(launch_failure=QUOTA)
    ecs.update("node-1")
    ecs.launch_failure = ""
    definition = ecs.update("node-1", joins_after=10**6)
    ecs.tasks["node-1"][-1].has_containers = has_containers
    ecs.scheduled[100] = partial(ecs.stop, "node-1", "it has failed")
    with pytest.raises(RolloutError, match="it has failed") as stopped:
        ecs.wait("node-1", definition)
    assert ("Read the node's logs" in str(stopped.value)) == has_containers
    assert "ECS reports" not in str(stopped.value)


def test_a_service_that_was_scaled_to_zero_gets_only_one_task() -> None:
    """Two tasks would have the same node id."""
    services = Mock()
    Gate(services, Ecs(), 880).deploy(
        {"serviceName": "node-1", "desiredCount": 0}, {"taskDefinition": "a"}, "a"
    )
    services.start_deployment.assert_called_once_with("node-1", desiredCount=1)


def test_a_service_that_is_being_deleted_is_neither_up_nor_down(monkeypatch: pytest.MonkeyPatch) -> None:
    ecs = Ecs()
    definition = ecs.update("node-1", joins_after=0)
    service = {"serviceName": "node-1", "status": "DRAINING"}
    monkeypatch.setattr(Ecs, "describe_services", lambda *_, **__: {"services": [service]})
    assert Services("shop", ecs, None).observe_node(service) == UNKNOWN
    with pytest.raises(RolloutError, match="node-1 has no service"):
        ecs.wait("node-1", definition)


def test_an_unreadable_target_group_does_not_make_a_node_healthy() -> None:
    service = {"loadBalancers": [{"targetGroupArn": name, "containerPort": 80} for name in ("old", "new")]}
    task = {"containers": [{"networkInterfaces": [{"privateIpv4Address": "10.0.0.1"}]}]}
    unhealthy = {"TargetHealthDescriptions": [{"TargetHealth": {"State": "unhealthy"}}]}
    describe = Mock(side_effect=[error("TargetGroupNotFound"), unhealthy, error("Throttling"), unhealthy])
    services = Services("shop", Ecs(), Mock(describe_target_health=describe))
    assert not services.passes_checks(service, task)
    with pytest.raises(ClientError, match="Throttling"):
        services.passes_checks(service, task)


def test_the_handler_gives_its_reason_before_lambda_stops_it(monkeypatch: pytest.MonkeyPatch) -> None:
    ecs = Ecs()
    event = {"cluster": "shop", "service": "node-1", "task_definition": ecs.update("node-1", joins_after=900)}
    monkeypatch.setattr(rollout_gate, "boto3", SimpleNamespace(client=lambda *_, **__: ecs))
    monkeypatch.setattr(rollout_gate, "time", ecs)
    with pytest.raises(RolloutError, match="node-1 has not rejoined"):
        rollout_gate.handler(event, SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000))


def test_transient_api_errors_are_retried() -> None:
    ecs = Ecs(errors=[error("AccessDeniedException"), error("ServerException")])
    ecs.wait("node-1", ecs.update("node-1"))
    assert not ecs.errors


def test_the_permissions_match_the_api_calls() -> None:
    methods = boto3.client("ecs", region_name="us-west-2").meta.method_to_api_mapping
    calls = {
        f"ecs:{methods[node.func.attr]}"
        for source in read_sources("rollout_gate").values()
        for node in ast.walk(ast.parse(source))
        if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in methods
    }
    assert calls == {
        each for each in (*ACTIONS, *SERVICE_ACTIONS, *UNSCOPED_ACTIONS) if each.startswith("ecs:")
    }


@pytest.mark.parametrize("module", ["rollout_gate", "instance_gate"])
def test_a_function_finds_its_imports_in_its_archive(module: str, tmp_path: Path) -> None:
    archive = str(tmp_path / "code.zip")
    Path(archive).write_bytes(_pack(module))
    program = f"import sys, {module}; print(sys.modules['aether_infra.cluster.quorum'].__file__)"
    found = subprocess.check_output(
        [sys.executable, "-c", program], env={"PYTHONPATH": archive}, text=True, timeout=120
    )
    assert found.startswith(archive)
