"""The nodes can refer to any of the cluster's alarms, although alarms wait for the nodes."""

import json
from collections.abc import Callable
from typing import Any

import jsii
import pytest
from cdktf import App, Aspects, IAspect, TerraformHclModule, TerraformLocal, TerraformOutput, Testing
from stack_order import find_dependencies
from team_stacks import TeamStack

from aether_infra.terraform.builtin import DataResource, resource_address
from aether_infra.terraform.optional_dependencies import depend_unless_cyclic
from aether_infra.terraform.strings import resolve


@jsii.implements(IAspect)
class Later:
    def __init__(self, function: Callable[[], object]) -> None:
        self._function = function

    def visit(self, _: Any) -> None:
        self._function()


def create_stack(class_name: str = "FargateCluster") -> TeamStack:
    return TeamStack(App(), "shop", "aws", class_name)


def list_waits(stack: TeamStack, *resources: Any) -> list[list[str]]:
    """Synthesize a stack without a cycle, and return the `depends_on` of some resources."""
    document = json.loads(Testing.synth(stack))
    assert not [address for address, needs in find_dependencies(document).items() if address in needs]
    blocks = [
        document["resource"][each.terraform_resource_type][each.friendly_unique_id] for each in resources
    ]
    return [each.get("depends_on", []) for each in blocks]


@pytest.mark.further
@pytest.mark.parametrize("class_name", ["FargateCluster", "Ec2Cluster"])
def test_only_the_alarms_that_the_nodes_refer_to_stop_waiting(class_name: str) -> None:
    stack = create_stack(class_name)
    cluster = stack.add_cluster("orders", worker_mode="standalone")
    alarms = list(cluster.alarms.alarms.values())
    TerraformOutput(stack, "alarms", value=[each.arn for each in alarms])
    before = list_waits(stack, *alarms)
    assert sum(map(bool, before)) > 1

    errors = cluster.alarms.alarms["load-balancer-errors"]
    node = next(iter((getattr(cluster, "services", None) or cluster.core_instances).values()))
    node.add_override("tags.alarm", errors.alarm_name)
    assert list_waits(stack, *alarms) == [
        [] if each is errors else before[alarms.index(each)] for each in alarms
    ]

    # Most alarms refer to the nodes' own metrics, so only the step that waits for the nodes can refer to all of them.
    [joined] = cluster.access._joined  # noqa: SLF001
    joined.add_override("triggers.alarms", " ".join(each.arn for each in alarms))
    assert not any(list_waits(stack, *alarms))


def refer_in_local(stack: TeamStack, node: DataResource, alarm: DataResource) -> None:
    node.input = {"alarm": TerraformLocal(stack, "name", alarm.id).as_string}


def refer_in_module(stack: TeamStack, node: DataResource, alarm: DataResource) -> None:
    module = TerraformHclModule(stack, "wrapper", source="example/wrapper/aws", variables={"alarm": alarm.id})
    node.input = {"alarm": module.get_string("name")}


def refer_in_aspect(stack: TeamStack, node: DataResource, alarm: DataResource) -> None:
    last = DataResource(stack, "last")
    Aspects.of(last).add(Later(lambda: node.add_override("depends_on", [resource_address(alarm)])))


@pytest.mark.parametrize("refer", [refer_in_local, refer_in_module, refer_in_aspect])
def test_an_indirect_reference_counts_and_other_dependencies_stay(refer: Any) -> None:
    stack = create_stack()
    node, gate, topic = (DataResource(stack, id_) for id_ in ("node", "gate", "topic"))
    alarm = DataResource(stack, "alarm", depends_on=[topic])
    depend_unless_cyclic(alarm, [node, gate])
    alarm.override_logical_id("renamed")
    refer(stack, node, alarm)
    assert list_waits(stack, alarm) == [["terraform_data.topic", "terraform_data.gate"]]


def test_of_two_dependencies_that_make_a_cycle_together_one_stays() -> None:
    stack = create_stack()
    alarms = [DataResource(stack, f"alarm-{number}") for number in (1, 2)]
    for number, alarm in enumerate(alarms):
        node = DataResource(stack, f"node-{number}", input={"alarm": alarms[1 - number].id})
        depend_unless_cyclic(alarm, [node])
    assert list_waits(stack, *alarms) == [["terraform_data.node-0"], []]


def test_a_stack_can_grow_after_a_synthesis() -> None:
    stack = create_stack()
    node = DataResource(stack, "node")
    for id_ in ("first", "second"):
        alarm = DataResource(stack, id_)
        depend_unless_cyclic(alarm, [node])
        assert resolve(alarm, alarm.depends_on) == ["terraform_data.node"]
        assert list_waits(stack, alarm) == [["terraform_data.node"]]
