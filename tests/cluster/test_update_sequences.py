"""The gates of Fargate, EC2 and Azure VMs in seeded sequences of updates and failures."""

from typing import Any

import pytest
from core_nodes import Ec2Api, EcsApi, client_error
from simulated_platforms import TIMEOUT_SECONDS, SimulatedAws, SimulatedAzure, SimulatedEc2, SimulatedFargate
from update_sequences import Config, Operator, generate_steps

from aether_infra.aws.deployed import instance_gate
from aether_infra.aws.deployed.fargate import update
from aether_infra.aws.deployed.fargate.services import Services, find_primary
from aether_infra.cluster import update_guard
from aether_infra.cluster.quorum import UP

each_platform = pytest.mark.parametrize("class_", [SimulatedFargate, SimulatedEc2, SimulatedAzure])


def deploy(class_: Any, size: int = 3) -> Any:
    platform = class_(size)
    assert platform.apply(Config()) == ""
    return platform


def run_sequences(class_: Any, seeds: range) -> None:
    for seed in seeds:
        platform = deploy(class_, (3, 3, 5, 7)[seed % 4])
        Operator(platform).run(generate_steps(platform, seed, 10))


@pytest.mark.further
@each_platform
@pytest.mark.parametrize(
    "seeds",
    [
        range(100),
        pytest.param(range(100, 500), marks=pytest.mark.emulated),
        pytest.param(range(500, 2000), marks=[pytest.mark.emulated, pytest.mark.weekly]),
    ],
    ids=str,
)
def test_sequences_keep_the_quorum_and_end_healthy(class_: Any, seeds: range) -> None:
    run_sequences(class_, seeds)


def skip_retries(_: Any) -> Any:
    def plan_checks(self: Any, config: Config) -> set[str]:
        is_retry = getattr(self, "last", None) == config
        self.last = config
        return set() if is_retry else set(self.nodes)

    return plan_checks


def skip_overrides(_: Any) -> Any:
    return lambda self, config: {
        name
        for name in self.nodes
        if name not in self.finished or self.finished[name][0].image != config.image
    }


def trust_deleted_services(observe: Any) -> Any:
    return lambda self, service: observe(self, service) if find_primary(service) else UP


def trust_failed_commands(run: Any) -> Any:
    passed = {"Status": "Success", "StandardOutputContent": "self up"}
    return lambda *given: (
        passed if (result := run(*given)) and result.get("StandardOutputContent") == "" else result
    )


def trust_failed_checks(find_problem: Any) -> Any:
    return lambda guard: "" if "has failed" in (problem := find_problem(guard)) else problem


@pytest.mark.parametrize(
    ("class_", "owner", "name", "mutate"),
    [
        (SimulatedFargate, SimulatedAws, "plan_checks", skip_retries),
        (SimulatedEc2, SimulatedAws, "plan_checks", skip_retries),
        (SimulatedFargate, SimulatedAws, "plan_checks", skip_overrides),
        (SimulatedFargate, Services, "observe_node", trust_deleted_services),
        (SimulatedFargate, Services, "passes_checks", lambda _: lambda *_: True),
        (SimulatedFargate, update, "CONSISTENCY_SECONDS", lambda _: 0),
        (SimulatedEc2, instance_gate.Gate, "run", trust_failed_commands),
        (SimulatedAzure, update_guard, "find_problem", trust_failed_checks),
    ],
)
def test_the_sequences_find_a_faulty_gate(
    class_: Any, owner: Any, name: str, mutate: Any, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(owner, name, mutate(getattr(owner, name)))
    with pytest.raises(AssertionError, match="taken the quorum away"):
        run_sequences(class_, range(2000))


@each_platform
@pytest.mark.parametrize(
    ("size", "down"), [(3, "1"), (3, "2"), (3, "3"), (3, "23"), (3, "123"), (5, "35"), (7, "2467")]
)
def test_a_fix_reaches_the_nodes_that_are_down_in_one_apply(class_: Any, size: int, down: str) -> None:
    platform = deploy(class_, size)
    for number in down:
        platform.fail(f"node-{number}", "crash-loop")
    assert platform.apply(Config(1)) == ""
    assert (len(platform.find_voters()), platform.find_losses()) == (size, [])


@each_platform
@pytest.mark.parametrize("node", ["node-2", "node-3", "node-4", "node-5"])
def test_interrupted_growth_can_be_finished(class_: Any, node: str) -> None:
    platform = deploy(class_)
    platform.cluster.size = 5
    assert platform.apply(Config(), interrupt_at=node) == "interrupted"
    assert platform.apply(Config()) == ""
    assert (len(platform.find_voters()), platform.find_losses()) == (5, [])


@each_platform
@pytest.mark.parametrize("first", [Config(), Config(is_broken=True)])
def test_an_unfinished_first_deployment_can_be_corrected(class_: Any, first: Config) -> None:
    platform = class_(3)
    assert platform.apply(first, interrupt_at="node-2")
    assert platform.apply(Config(1)) == ""


def test_services_that_were_deleted_long_ago_are_not_taken_for_growth() -> None:
    platform = deploy(SimulatedFargate, 5)
    del platform.cluster.nodes["node-4"], platform.cluster.nodes["node-5"]
    assert "node-4 has no service" in platform.apply(Config(1))


def test_a_service_that_was_scaled_to_zero_is_started_first() -> None:
    platform = deploy(SimulatedFargate)
    platform.fail("node-2", "stop")
    assert (platform.apply(Config(1)), platform.find_losses()) == ("", [])


def test_a_node_returns_with_its_zone_although_ecs_had_given_up() -> None:
    platform = deploy(SimulatedFargate)
    platform.fail("node-3", "zone-outage")
    assert "the deployment of node-3 failed" in platform.apply(Config(1))
    platform.cluster.sleep(3600)
    platform.api.run_circuit_breaker()
    assert "abandoned" in platform.cluster.nodes["node-3"].faults
    platform.repair()
    assert (len(platform.find_voters()), platform.find_losses()) == (3, [])


@pytest.mark.parametrize(("reason", "passes"), [("Target.NotInUse", True), ("Target.NotRegistered", False)])
def test_an_unused_target_is_up_only_without_a_listener(
    reason: str, *, passes: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    platform = deploy(SimulatedFargate)
    found = {"TargetHealthDescriptions": [{"TargetHealth": {"State": "unused", "Reason": reason}}]}
    monkeypatch.setattr(EcsApi, "describe_target_health", lambda *_, **__: found)
    assert (platform.apply(Config(1)) == "") == passes


def test_a_node_outside_the_zones_of_the_load_balancer_does_not_serve(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    platform = deploy(SimulatedFargate)
    outside = {"node-2", "node-3"}
    describe = EcsApi.describe_target_health
    description = "Target is in an Availability Zone that is not enabled for the load balancer"
    health = {"State": "unused", "Reason": "Target.NotInUse", "Description": description}

    def describe_with_zones(api: EcsApi, **given: Any) -> Any:
        if given["Targets"][0]["Id"] in outside:
            return {"TargetHealthDescriptions": [{"TargetHealth": health}]}
        return describe(api, **given)

    monkeypatch.setattr(EcsApi, "describe_target_health", describe_with_zones)
    assert "only node-1 is in a zone of the load balancer" in platform.apply(Config(1))
    outside.remove("node-2")
    assert (platform.apply(Config(1)), platform.find_losses()) == ("", [])


def test_a_command_that_is_not_delivered_is_reported_before_the_deadline() -> None:
    platform = deploy(SimulatedEc2)
    platform.fail("node-2", "cut-off")
    assert "the SSM Agent run on node-2" in platform.apply(Config(1))


def deny(*_: Any, **__: Any) -> None:
    raise client_error("AccessDeniedException")


@pytest.mark.parametrize(
    ("class_", "api", "call"),
    [(SimulatedFargate, EcsApi, "list_tasks"), (SimulatedEc2, Ec2Api, "send_command")],
)
def test_a_lasting_denial_names_the_permissions(
    class_: Any, api: Any, call: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    platform = deploy(class_)
    monkeypatch.setattr(api, call, deny)
    assert "permissions boundary" in platform.apply(Config(1))
    assert platform.cluster.now < TIMEOUT_SECONDS
    monkeypatch.undo()
    assert platform.apply(Config(1)) == ""


def test_a_permissions_boundary_need_not_allow_reading_target_health(monkeypatch: pytest.MonkeyPatch) -> None:
    def deny_target_health(*_: Any, **__: Any) -> None:
        raise client_error("AccessDenied")

    monkeypatch.setattr(EcsApi, "describe_target_health", deny_target_health)
    platform = deploy(SimulatedFargate)
    platform.fail("node-3", "crash")
    assert (platform.apply(Config(1)), platform.find_losses()) == ("", [])
