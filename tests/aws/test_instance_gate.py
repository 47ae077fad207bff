"""The function that waits for a core node on EC2."""

from __future__ import annotations

from contextlib import nullcontext
from itertools import count
from types import SimpleNamespace
from typing import Any

import boto3
import pytest
from botocore.stub import Stubber

from aether_infra.aws.deployed import instance_gate

ASSOCIATION = "3f2504e0-4f89-41d3-9a0c-0305e82c3301"


@pytest.fixture(scope="module")
def ssm() -> Any:
    return boto3.Session("test", "test", region_name="us-west-2").client("ssm")


@pytest.mark.parametrize(
    ("steps", "outcome"),
    [
        ("InvalidInstanceId absent Pending Success", nullcontext()),
        ("absent Pending Failed", pytest.raises(RuntimeError, match="node-1 has not joined")),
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
