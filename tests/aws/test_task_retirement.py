"""When AWS announces the retirement of Fargate tasks, the core nodes are replaced one at a time."""

import json
from datetime import datetime, timedelta
from types import SimpleNamespace
from typing import Any

import pytest
from ecs_clients import START, RetiringEcs
from snapshot_format import decode

from aether_infra.aws.deployed import rollout_gate
from aether_infra.aws.deployed.fargate.retirement import replace_oldest_task
from aether_infra.aws.deployed.fargate.services import Services
from aether_infra.aws.deployed.fargate.waiting import RolloutError

NODES: dict[str, Any] = {
    "cluster": "arn:aws:ecs:eu-west-1:123456789012:cluster/aether-orders",
    "core_services": ["node-1", "node-2", "node-3"],
}
NOTICE = {"time": "2026-12-01T00:00:00Z", "resources": ["aether-orders|node-1"], "detail": {}}


def handle(notice: Any, ecs: RetiringEcs) -> bool:
    return replace_oldest_task(
        notice, NODES["core_services"], Services(NODES["cluster"], ecs, None), ecs, 880
    )


def test_each_task_is_replaced_once_while_the_others_are_healthy() -> None:
    ecs = RetiringEcs()
    assert [handle(NOTICE, ecs) for _ in range(4)] == [True, True, True, False]
    assert ecs.replaced == ["node-2", "node-3", "node-1"]


def test_the_handler_replaces_all_tasks_once_for_each_retirement(monkeypatch: pytest.MonkeyPatch) -> None:
    ecs, events, streams = RetiringEcs(), [], {}
    context = SimpleNamespace(
        get_remaining_time_in_millis=lambda: 900_000, invoked_function_arn="arn:gate", log_group_name="a"
    )

    def invoke(**request: str) -> None:
        # A synchronous invocation would count against this invocation's timeout.
        assert (request["FunctionName"], request["InvocationType"]) == ("arn:gate", "Event")
        events.append(json.loads(request["Payload"]))

    def now() -> datetime:
        return START + timedelta(seconds=ecs.now)

    def announce(event_arn: str) -> list[str]:
        ecs.replaced = []
        events.append(
            NOTICE | {"source": "aws.health", "time": now().isoformat(), "detail": {"eventArn": event_arn}}
        )
        while events:
            rollout_gate.handler(events.pop(), context)
        ecs.sleep(86_400)
        return ecs.replaced

    def describe_streams(**request: str) -> Any:
        created = streams.get(request["logStreamNamePrefix"])
        return {"logStreams": [{"creationTime": 1000 * created.timestamp()}] if created else []}

    logs = SimpleNamespace(
        create_log_stream=lambda **request: streams.update({request["logStreamName"]: now()}),
        describe_log_streams=describe_streams,
    )
    clients = {"ecs": ecs, "elbv2": None, "logs": logs, "lambda": SimpleNamespace(invoke=invoke)}
    monkeypatch.setattr(rollout_gate, "boto3", SimpleNamespace(client=lambda name, **_: clients[name]))
    monkeypatch.setattr(rollout_gate, "time", ecs)
    monkeypatch.setenv("CLUSTER", json.dumps(NODES))
    assert announce("arn:first") == ["node-2", "node-3", "node-1"]
    assert announce("arn:first") == []
    assert announce("arn:second") == ["node-2", "node-3", "node-1"]


def test_the_stack_sends_retirement_notices_to_the_function(synthesize: Any) -> None:
    stack = synthesize("[cloud.aws]")
    [(name, function)] = stack.resources("lambda_function").items()
    pattern, failure = decode(stack.only("cloudwatch_event_rule")["event_pattern"])["$or"]
    assert failure["detail"]["eventName"] == ["SERVICE_DEPLOYMENT_FAILED"]
    [region] = pattern["detail"]["eventRegion"]
    assert pattern["detail"]["eventTypeCode"] == ["AWS_ECS_TASK_PATCHING_RETIREMENT"]
    assert stack.only("cloudwatch_event_target")["arn"] == f"${{aws_lambda_function.{name}.arn}}"
    assert stack.only("lambda_permission")["principal"] == "events.amazonaws.com"
    nodes = decode(function["environment"]["variables"]["CLUSTER"])
    assert (nodes.keys(), nodes["core_services"]) == (NODES.keys(), NODES["core_services"])
    [statement] = [each for each in stack.statements if "lambda:InvokeFunction" in each["actions"]]
    assert f":lambda:{region}:" in statement["resources"][0]
    assert statement["resources"][0].endswith(f":function:{function['function_name']}")


def test_nothing_is_replaced_while_a_node_is_down() -> None:
    ecs = RetiringEcs(broken="node-3")
    with pytest.raises(RolloutError):
        handle(NOTICE, ecs)
    assert ecs.replaced == []
    assert ecs.now < 880, "Lambda has stopped the function"


def test_a_notice_for_another_cluster_is_ignored() -> None:
    ecs = RetiringEcs()
    assert not handle(NOTICE | {"resources": ["aether-orders-2|node-1"]}, ecs)


def test_a_stale_read_does_not_replace_a_task_again(monkeypatch: pytest.MonkeyPatch) -> None:
    ecs = RetiringEcs()
    current, stale = ecs.describe_tasks, RetiringEcs().describe_tasks
    monkeypatch.setattr(
        ecs, "describe_tasks", lambda **given: stale(**given) if ecs.now < 50 else current(**given)
    )
    handle(NOTICE, ecs)
    handle(NOTICE, ecs)
    assert ecs.replaced == ["node-2", "node-3"]
