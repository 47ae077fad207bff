"""The progress of an apply names nodes and resources in words."""

import json
from unittest.mock import Mock

import pytest
from hypothesis import given
from hypothesis import strategies as st

from aether_infra.provisioning.apply_progress import ApplyProgress
from aether_infra.provisioning.node_watch import NodeWatch
from aether_infra.provisioning.terraform_events import Event, parse_event
from aether_infra.remote.inventory import PlatformNode
from aether_infra.review.plan import Change, Plan, ResourceChange

RESOURCES = {
    "aws_ecs_service.nodes_service_0A1B2C3D": ("node-1", {"name": "shop-node-1"}),
    "aws_lambda_invocation.nodes_gate_0A1B2C3D": ("node-1", {}),
    "aws_lb.access_0A1B2C3D": ("", {"name": "shop"}),
    "kubernetes_stateful_set_v1.aether_0A1B2C3D": ("", {"metadata": [{"name": "aether-node"}]}),
    "terraform_data.state-owner": ("", {}),
}
PLAN = Plan([
    ResourceChange(
        address=address, type=address.partition(".")[0], role=role, change=Change(actions=("create",), after=after)
    )
    for address, (role, after) in RESOURCES.items()
])  # fmt: skip


def send(progress: ApplyProgress, type_: str, seconds: int = 0) -> None:
    for address in RESOURCES:
        hook = {"resource": {"addr": address}, "action": "create", "elapsed_seconds": seconds}
        progress.read(parse_event(json.dumps({"type": type_, "@message": address, "hook": hook})))


def test_resources_are_named_without_addresses_and_helpers(capsys: pytest.CaptureFixture[str]) -> None:
    progress = ApplyProgress(PLAN, Mock())
    send(progress, "apply_start")
    assert progress.list_at_risk() == ["ECS service shop-node-1", "load balancer shop"]
    send(progress, "apply_complete", 1)
    assert progress.list_at_risk() == []
    assert capsys.readouterr().err.splitlines() == [
        "  [node-1] creating ECS service shop-node-1",
        "  creating load balancer shop",
        "  creating the core nodes",
    ]


def test_a_wait_queries_the_nodes_at_once_and_is_repeated_each_minute(
    capsys: pytest.CaptureFixture[str],
) -> None:
    progress = ApplyProgress(PLAN, query := Mock())
    send(progress, "apply_progress", 10)
    assert query.called
    assert not capsys.readouterr().err
    send(progress, "apply_progress", 60)
    assert "  [node-1] waiting for the cluster (60 s)\n  still creating load balancer shop (60 s)" in (
        capsys.readouterr().err
    )


def test_each_change_of_a_node_is_reported_once(capsys: pytest.CaptureFixture[str]) -> None:
    watch, steady = NodeWatch(Mock()), PlatformNode("core", "node-2", "b")
    stuck = PlatformNode("core", "node-1", "a", ready=False, reason="ImagePullBackOff")
    for node in (stuck, stuck, PlatformNode("core", "node-1", "a"), PlatformNode("core", "node-1", "a")):
        watch.show([node, steady])
    assert capsys.readouterr().err == "  [node-1] is not ready: ImagePullBackOff\n  [node-1] is ready\n"


@pytest.mark.further
@given(st.text() | st.lists(st.integers()).map(json.dumps))
def test_a_line_that_is_not_an_event_is_kept(line: str) -> None:
    assert parse_event(line) == Event(message=line)
