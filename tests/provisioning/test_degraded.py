"""`deploy` blocks the restart of a working core node while another is not up, where the stack cannot."""

from collections.abc import Collection
from contextlib import nullcontext
from unittest.mock import Mock

import pytest
from attrs import evolve
from deployed_cluster import Deployment

from aether_infra.clouds import load_config
from aether_infra.cluster.membership import Membership
from aether_infra.errors import BlockedError
from aether_infra.provisioning import degraded, deploy_stacks
from aether_infra.provisioning.deploy_stacks import check_reviews
from aether_infra.review.changes import Review
from aether_infra.review.plan import Change, Plan, ResourceChange

GROUP = "google_compute_instance_group_manager"


def name_nodes(numbers: Collection[int]) -> list[str]:
    return [f"node-{each}" for each in numbers]


def restart(type_: str = GROUP, argument: str = "version", size: int = 3, actions: str = "update") -> Plan:
    change = Change(actions=tuple(actions.split()), before={argument: "old"}, after={argument: "new"})
    nodes = name_nodes(range(size, 0, -1))
    return Plan(
        [ResourceChange(address=f"{type_}.{each}", type=type_, change=change, role=each) for each in nodes]
    )


def review(plan: Plan, *, plan_only: bool = False) -> str:
    """The first sentence of the finding that blocks a plan; empty if it is not blocked."""
    [section] = load_config("aether.toml").sections.values()
    findings = tuple(degraded.review_degraded(section, plan, plan_only=plan_only))
    reviews = [(Mock(), Review(plan, findings))]
    check_reviews(section, reviews, allow_destructive=True)
    with pytest.raises(BlockedError) if findings else nullcontext():
        check_reviews(section, reviews, allow_destructive=False)
    return "".join(each.message.partition(". ")[0] for each in findings)


def create_vms(deployed: Deployment, *statuses: str) -> None:
    vms = [
        {"name": f"shop-node-{number}", "zone": "zones/europe-west4-a", "status": status}
        for number, status in enumerate(statuses, 1)
    ]
    deployed.create("gcp-vm", {"gcloud compute instances list": vms})


def observe(monkeypatch: pytest.MonkeyPatch, size: int, voting: list[int]) -> None:
    """Let one node respond, which lists some nodes and names itself as the leader."""
    connected = name_nodes(voting)
    view = Membership(connected[0], connected[0], name_nodes(range(1, size + 1)), connected, size)
    monkeypatch.setattr(degraded, "open_api", lambda *_: nullcontext(Mock()))
    monkeypatch.setattr(degraded, "read_views", lambda *_: [view])


@pytest.mark.parametrize(
    ("size", "voting", "expected"),
    [
        (3, [1, 2, 3], ""),
        (3, [2, 3], ""),
        (3, [1, 2], "node-3 is down, and the update would stop node-1"),
        (5, [1, 2, 3, 4], "node-5 is down, and the update would stop node-1"),
        (5, [3, 4, 5], ""),
        (5, [2, 3, 4], "node-5 is down, and the update would stop node-2"),
        # A node that is cut off does not prove that the others have no quorum.
        (3, [3], "node-2 is not known to be up, node-3 is down, and the update would stop node-1"),
    ],
)
def test_no_step_of_an_update_takes_a_second_node_down(
    size: int, voting: list[int], expected: str, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    create_vms(deployed, *["RUNNING"] * size)
    observe(monkeypatch, size, voting)
    assert review(restart(size=size)) == expected


@pytest.mark.parametrize(
    ("statuses", "is_blocked"),
    [(["RUNNING"] * 3, True), (["RUNNING"], True), (["RUNNING", "TERMINATED", "TERMINATED"], False)],
)
def test_without_the_management_api_only_stopped_vms_prove_anything(
    statuses: list[str], deployed: Deployment, *, is_blocked: bool
) -> None:
    create_vms(deployed, *statuses)
    deployed.servers.keys = {"another-key": "ADMIN"}
    assert bool(review(restart())) == is_blocked


def test_a_role_that_reaches_nothing_can_review_but_must_choose_to_deploy(deployed: Deployment) -> None:
    deployed.create("gcp-vm", {"permitted": []})
    assert review(restart(), plan_only=True) == ""
    assert "node-2 is not known to be up" in review(restart())
    create_vms(deployed, *["RUNNING"] * 3)
    assert review(restart()) == ""


@pytest.mark.parametrize(
    ("case", "plan"),
    [
        ("droplets", restart("digitalocean_droplet", "user_data", actions="delete create")),
        ("oracle-vm", restart("oci_core_instance", "metadata", actions="delete create")),
        ("azure-vm", restart("azurerm_linux_virtual_machine", "size")),
    ],
)
def test_replacing_or_resizing_a_vm_is_checked(
    case: str, plan: Plan, deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    deployed.create(case)
    observe(monkeypatch, 3, [1, 2])
    assert review(plan) == "node-3 is down, and the update would stop node-1"


def test_a_first_deployment_can_replace_the_vms_whose_creation_failed(deployed: Deployment) -> None:
    deployed.create("droplets", {"permitted": []})
    changes = restart("digitalocean_droplet", actions="delete create").resource_changes
    assert review(Plan([evolve(each, action_reason="replace_because_tainted") for each in changes])) == ""


def test_nothing_is_queried_if_the_stack_checks_the_nodes_itself(deployed: Deployment) -> None:
    deployed.create("aws-ec2")
    assert review(restart("aws_instance", "instance_type")) == ""
    assert deployed.calls() == []


def test_the_survivors_of_a_dead_leader_are_not_taken_for_down(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    create_vms(deployed, *["RUNNING"] * 3)
    observe(monkeypatch, 3, [1, 2])
    core = name_nodes([1, 2, 3])
    stages = [("node-3", core), ("node-3", core[:2]), ("", core[:2]), ("node-1", core[:2])]
    views = [[Membership(name, leader, core, listed, 3) for name in core[:2]] for leader, listed in stages]
    monkeypatch.setattr(degraded, "read_views", Mock(side_effect=views))
    monkeypatch.setattr("aether_infra.operations.node_health.ELECTION_SECONDS", 60)
    assert review(restart()) == "node-3 is down, and the update would stop node-1"


def test_a_node_that_fails_during_the_prompt_blocks_the_apply(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    create_vms(deployed, *["RUNNING"] * 3)
    [section] = load_config("aether.toml").sections.values()
    stack = Mock(deployed=Mock(resources=[]))
    target = Mock(section=section, stacks=[stack])
    deployment = deploy_stacks.Deployment(
        target=target, show=Mock(), confirm=lambda _: observe(monkeypatch, 3, [1, 2])
    )
    with pytest.raises(BlockedError):
        deployment.apply({stack.name: restart()})
    stack.apply.assert_not_called()
