"""The function that waits for a core node on EC2."""

from contextlib import nullcontext
from itertools import count, repeat
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from botocore.exceptions import ClientError
from botocore.stub import Stubber
from core_nodes import client_error

from aether_infra.aws.deployed import instance_gate

ASSOCIATION = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"
CANNOT_START = "the node cannot start: cannot download its bundle"
FAILED = {
    "Status": "Failed",
    "StandardErrorContent": f"Not restarted:\naether-infra: {CANNOT_START}\nexit status 1",
}


@pytest.fixture(scope="module")
def ssm() -> Any:
    return boto3.Session("test", "test", region_name="us-west-2").client("ssm")


@pytest.mark.parametrize(
    ("steps", "outcome"),
    [
        ("InvalidInstanceId absent Pending Success", nullcontext()),
        (
            "absent Pending Failed output",
            pytest.raises(RuntimeError, match=f'cluster: "{CANNOT_START}". See'),
        ),
        (
            "absent Failed denied",
            pytest.raises(RuntimeError, match=r"node-1 has not joined the cluster\. See"),
        ),
        ("Failed retry Failed Pending Success", nullcontext()),
        ("absent " * 9, pytest.raises(TimeoutError, match="not registered")),
    ],
)
def test_waits_until_the_association_succeeds_on_the_instance(
    steps: str, outcome: Any, ssm: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    clock = SimpleNamespace(monotonic=count(0, 100).__next__, sleep=lambda _: None)
    monkeypatch.setattr(instance_gate, "boto3", SimpleNamespace(client=lambda _: ssm))
    monkeypatch.setattr(instance_gate, "time", clock)
    with Stubber(ssm) as stub:
        for step in steps.split():
            if step == "retry":
                stub.add_response("start_associations_once", {}, {"AssociationIds": [ASSOCIATION]})
            elif step == "output":
                executions = [{"ExecutionId": f"{n}{ASSOCIATION[1:]}", "CreatedTime": n} for n in (1, 3, 2)]
                stub.add_response("describe_association_executions", {"AssociationExecutions": executions})
                stub.add_response(
                    "describe_association_execution_targets",
                    {"AssociationExecutionTargets": [{"OutputSource": {"OutputSourceId": ASSOCIATION}}]},
                    {"AssociationId": ASSOCIATION, "ExecutionId": executions[1]["ExecutionId"]},
                )
                stub.add_response("get_command_invocation", FAILED)
            elif step == "denied":
                stub.add_client_error("describe_association_executions", "AccessDeniedException")
            elif step == "InvalidInstanceId":
                stub.add_client_error("describe_instance_associations_status", step)
            else:
                runs = [] if step == "absent" else [{"AssociationId": ASSOCIATION, "Status": step}]
                stub.add_response(
                    "describe_instance_associations_status", {"InstanceAssociationStatusInfos": runs}
                )
        event = {"node": "node-1", "instance": "i-0123456789abcdef0", "association": ASSOCIATION}
        with outcome:
            instance_gate.handler(event, SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000))
        stub.assert_no_pending_responses()


class Instances:
    """The clients of EC2 and Systems Manager, and the clock. node-2 is down until its update has succeeded."""

    meta = SimpleNamespace(region_name="us-west-2")

    def __init__(self) -> None:
        self.now = 0
        self.states = dict.fromkeys(("node-1", "node-2", "node-3"), "running")
        self.update_results = iter([{"Status": "Success"}])
        self.does_update_help = True
        self.checks_fail_until = 0
        self.error: tuple[str, int] = ("", 0)
        """The code with which commands are rejected, and until when."""
        self.updated: list[str] = []

    def wait_until_first_may_stop(self) -> None:
        tags = {node: {"Name": node} for node in self.states}
        event = {
            "node": "node-1",
            "tags": tags,
            "check": "check",
            "update": "update",
            "allow_destructive": False,
        }
        instance_gate.handler(event, SimpleNamespace(get_remaining_time_in_millis=lambda: 900_000))

    def monotonic(self) -> int:
        return self.now

    def sleep(self, seconds: int) -> None:
        self.now += seconds
        assert self.now < 900, "Lambda has stopped the function"

    def describe_instances(self, **given: Any) -> Any:
        filters = {each["Name"]: each["Values"] for each in given["Filters"]}
        [node] = filters["tag:Name"]
        state = self.states[node]
        if state not in filters.get("instance-state-name", [state]):
            return {"Reservations": []}
        return {"Reservations": [{"Instances": [{"InstanceId": node, "State": {"Name": state}}]}]}

    def send_command(self, **given: Any) -> Any:
        code, until = self.error
        if self.now < until:
            raise client_error(code)
        if given["DocumentName"] == "update":
            self.updated += given["InstanceIds"]
        return {"Command": {"CommandId": given["DocumentName"]}}

    def get_command_invocation(self, **given: str) -> Any:
        if given["CommandId"] == "update":
            return next(self.update_results)
        if self.now < self.checks_fail_until:
            return {"Status": "Failed"}
        second = "up" if self.updated and self.does_update_help else "down"
        output = f"node-1 up\nnode-2 {second}\nnode-3 up".replace(given["InstanceId"], "self")
        return {"Status": "Success", "StandardOutputContent": output}


@pytest.fixture
def instances(monkeypatch: pytest.MonkeyPatch) -> Instances:
    found = Instances()
    monkeypatch.setattr(instance_gate, "boto3", SimpleNamespace(client=lambda _: found))
    monkeypatch.setattr(instance_gate, "time", found)
    return found


UNDELIVERABLE = {"Status": "Failed", "StatusDetails": "Undeliverable"}


@pytest.mark.parametrize(
    ("state", "result", "message"),
    [
        ("running", {"Status": "Success"}, "node-2 is down or unreachable"),
        ("running", {"Status": "Failed"}, "It was updated first, and has not joined"),
        ("running", FAILED, CANNOT_START),
        ("running", {"Status": "InProgress"}, "node-2 is not known to be up yet"),
        ("running", UNDELIVERABLE, "aws ec2 reboot-instances"),
        ("stopped", UNDELIVERABLE, "aws ec2 start-instances"),
    ],
)
def test_a_node_that_stays_down_is_updated_once_and_stops_the_rollout(
    instances: Instances, state: str, result: dict[str, str], message: str
) -> None:
    instances.states["node-2"] = state
    instances.update_results = repeat(result)
    instances.does_update_help = False
    with pytest.raises(RuntimeError, match=message):
        instances.wait_until_first_may_stop()
    assert instances.updated == ["node-2"]


def test_a_terminated_instance_stops_the_rollout(instances: Instances) -> None:
    instances.states["node-2"] = "terminated"
    with pytest.raises(RuntimeError, match="node-2 has no instance"):
        instances.wait_until_first_may_stop()


def test_a_check_that_fails_briefly_and_a_slow_update_are_awaited(instances: Instances) -> None:
    instances.checks_fail_until = 15
    statuses = ["Pending"] * 30 + ["InProgress"] * 100 + ["Success"]
    instances.update_results = ({"Status": each} for each in statuses)
    instances.wait_until_first_may_stop()
    assert not list(instances.update_results)


@pytest.mark.parametrize("error", [("AccessDeniedException", 100), ("ThrottlingException", 300)])
def test_a_transient_error_is_retried(instances: Instances, error: tuple[str, int]) -> None:
    instances.error = error
    instances.wait_until_first_may_stop()
    assert instances.updated == ["node-2"]


def test_any_other_error_stops_the_rollout(instances: Instances) -> None:
    instances.error = ("InvalidParameters", 1)
    with pytest.raises(ClientError):
        instances.wait_until_first_may_stop()
