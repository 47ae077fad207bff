"""The gate's real Terraform expressions and shell functions, in sequences of updates and failures."""

import json
from collections.abc import Iterator
from functools import cache
from typing import Any

import pytest
from core_pods import CorePods
from kubernetes_platforms import SimulatedKubernetes, synthesize
from quorum_cases import SIZES, all_cases, distinct_cases
from stateful_set_controller import new_controller, old_controller
from terraform_console import Render, terraform_console
from update_sequences import Config, Operator, generate_steps

from aether_infra.kubernetes.constructs.rollout_gate import may_stop

pytestmark = pytest.mark.timeout(2400)
both_controllers = pytest.mark.parametrize("controller", [old_controller, new_controller])
STEPS = 6


@pytest.fixture(scope="module")
def render(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Render]:
    with terraform_console(tmp_path_factory.mktemp("console")) as function:
        yield function


def deploy(render: Render, **arguments: Any) -> SimulatedKubernetes:
    platform = SimulatedKubernetes(render=render, **arguments)
    assert platform.apply(Config()) == ""
    return platform


def run_sequences(render: Render, count: int, **arguments: Any) -> None:
    for seed in range(count):
        platform = deploy(render, **arguments)
        Operator(platform).run(generate_steps(platform, seed, STEPS))


@pytest.mark.parametrize("size", SIZES)
def test_the_expression_passes_the_table_of_cases(render: Render, size: int) -> None:
    cases = list(all_cases(size) if size < 7 else distinct_cases(size))  # All 15,309 take too long.
    template = f"${{jsonencode([for case in cases : {may_stop('case[0]', 'case[1]')}])}}"
    results = render(template, {"cases": [(case.node, case.states) for case in cases]})
    assert json.loads(results) == [case.may_stop for case in cases]


@both_controllers
@pytest.mark.parametrize(
    ("size", "count"),
    [(3, 1000), (5, 100), *(pytest.param(size, 1000, marks=pytest.mark.weekly) for size in (5, 7))],
)
def test_sequences_keep_the_quorum(render: Render, controller: Any, size: int, count: int) -> None:
    run_sequences(render, count, controller=controller, size=size)


def test_a_fix_pauses_before_a_voter_until_the_operator_deletes_an_earlier_broken_pod(render: Render) -> None:
    platform = deploy(render, controller=old_controller, size=5)
    assert platform.apply(Config(2, is_broken=True))
    platform.fail("aether-node-2", "delete")
    assert platform.apply(Config(3))
    assert platform.find_voters() == set(platform.nodes) - {"aether-node-2"}
    platform.follow(platform.apply(Config(3)), Config(3))
    assert platform.apply(Config(3)) == ""


@both_controllers
@pytest.mark.parametrize("down", [(), (2,), (0, 1), (1, 2), (0, 1, 2)])
def test_a_fix_needs_no_help_if_it_stops_no_needed_node(
    render: Render, controller: Any, down: tuple[int, ...]
) -> None:
    platform = deploy(render, controller=controller)
    for ordinal in down:
        platform.fail(platform.nodes[ordinal], "crash-loop")
    assert platform.apply(Config(1)) == ""
    assert not platform.find_losses()


@both_controllers
@pytest.mark.parametrize("version", [1, 2], ids=["setting", "image"])
def test_a_broken_update_harms_one_node_until_it_is_reverted(
    render: Render, controller: Any, version: int
) -> None:
    platform = deploy(render, controller=controller)
    assert platform.apply(Config(version, is_broken=True))
    assert "revert it first" in platform.apply(Config(version, is_broken=True))
    assert platform.find_voters() == {"aether-node-0", "aether-node-1"}
    assert platform.apply(Config()) == ""


@both_controllers
@pytest.mark.parametrize("fix", [Config(), Config(2)], ids=["revert", "next version"])
def test_a_fix_converges_although_the_first_pod_has_got_the_broken_update(
    render: Render, controller: Any, fix: Config
) -> None:
    platform = deploy(render, controller=controller)
    assert platform.apply(Config(1, is_broken=True))
    platform.fail("aether-node-0", "delete")
    assert platform.apply(fix) == ""
    assert platform.find_voters() == set(platform.nodes)


@both_controllers
def test_a_voter_that_waits_for_two_cut_off_nodes_is_not_taken_for_down(
    render: Render, controller: Any
) -> None:
    steps = ["cut-off aether-node-1", "cut-off aether-node-2", "override", "delete aether-node-4", "again"]
    Operator(deploy(render, controller=controller, size=5)).run(steps)


@both_controllers
def test_a_cluster_grows(render: Render, controller: Any) -> None:
    platform = deploy(render, controller=controller)
    for version, size in enumerate((5, 7), 1):
        platform.size = size
        assert platform.apply(Config(version)) == ""
        assert len(platform.find_voters()) == size


@both_controllers
def test_a_node_that_is_down_blocks_only_an_update_that_the_user_has_not_forced(
    render: Render, controller: Any
) -> None:
    platform = deploy(render, controller=controller)
    platform.fail("aether-node-0", "crash-loop")
    assert platform.apply(Config()) == ""
    assert "delete pod aether-node-0`" in platform.apply(Config(1))
    assert platform.find_outdated(Config(1)) == set(platform.nodes)
    assert platform.apply(Config(1), accept_outage=True) == ""


def find_local(document: Any, name: str) -> str:
    [found] = (each for each in document["locals"] if f"_{name}_" in each)
    return found


def take_running_for_voting(document: Any) -> None:
    name = find_local(document, "states")
    document["locals"][name] = document["locals"][name].replace('"unknown"', '"up"')


def share_settings(document: Any) -> None:
    [stateful_set] = document["resource"]["kubernetes_stateful_set_v1"].values()
    [container] = stateful_set["spec"]["template"]["spec"]["container"]
    del container["dynamic"]
    container["env_from"] = [{"config_map_ref": {"name": "aether-settings"}}]


def fail_only_if_paused(document: Any) -> None:
    document["locals"][find_local(document, "final")]["waits"] = False


def ignore_overrides(document: Any) -> None:
    document["locals"][find_local(document, "final")]["template"]["metadata"]["labels"].pop("override", None)


@pytest.mark.parametrize(
    ("mistake", "finding"),
    [
        (take_running_for_voting, "taken the quorum away"),
        (share_settings, "has reached a pod that was not updated"),
        (fail_only_if_paused, "update has succeeded"),
        (ignore_overrides, "an unfinished update has succeeded"),
    ],
)
def test_the_sequences_find_a_mistake_in_the_gate(render: Render, mistake: Any, finding: str) -> None:
    @cache
    def synthesize_mistake(size: int, *, has_override: bool) -> str:
        document = json.loads(synthesize(size, has_override=has_override))
        mistake(document)
        return json.dumps(document)

    with pytest.raises(AssertionError, match=finding):
        run_sequences(render, 1000, controller=old_controller, synthesize=synthesize_mistake)


def test_the_sequences_find_a_pod_that_waits_for_a_leader_and_blocks_the_revert(render: Render) -> None:
    check = '{ [ "$has_joined" = no ] || [ "$state" = connected ]; } && should_be_ready'

    def run() -> None:
        for seed in range(1000):
            platform = deploy(render, controller=old_controller, kubelets=CorePods(check=check))
            Operator(platform).run(generate_steps(platform, seed, STEPS))

    with pytest.raises(AssertionError, match="a working update hangs"):
        run()
