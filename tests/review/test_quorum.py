"""Which plans stop so many core nodes that the review must call them destructive."""

from typing import Any

import pytest

from aether_infra.cluster.markers import PROTECTED_SINCE, RELEASE_SINCE, RETIRING
from aether_infra.review.plan import Change, Plan, ResourceChange
from aether_infra.review.quorum_changes import HOW_TO_SHRINK, find_retired_nodes, review_core_nodes

KEEP = ("no-op",)
CREATE = ("create",)
UPDATE = ("update",)
DELETE = ("delete",)
REPLACE = ("delete", "create")
CREATE_FIRST = ("create", "delete")
type Actions = tuple[str, ...]


def change(address: str, actions: Actions, before: Any, after: Any = None, **more: Any) -> ResourceChange:
    planned = Change(
        actions=actions,
        before=None if actions == CREATE else before,
        after=None if actions == DELETE else after or before,
    )
    return ResourceChange(address=address, type=address.partition(".")[0], change=planned, **more)


def vms(*actions: Actions, argument: str = "instance_type", **more: Any) -> list[ResourceChange]:
    """The VMs of node-1, node-2 and so on. An update changes the argument."""
    return [
        change(
            f"aws_instance.n{number}",
            each,
            {argument: "old"},
            {argument: "new" if each == UPDATE else "old"},
            role=f"node-{number}",
            **more,
        )
        for number, each in enumerate(actions, 1)
    ]


def marker(actions: Actions, value: Any) -> ResourceChange:
    return change("terraform_data.marker", actions, {"input": value})


def retiring(actions: Actions) -> ResourceChange:
    return change(f"terraform_data.{RETIRING}", actions, {"input": {"node_ids": ["node-4", "node-5"]}})


def review(*changes: ResourceChange, **plan: Any) -> list[str]:
    """The effect of each note, and the kind of each destructive finding."""
    return [each.effect or each.kind for each in review_core_nodes(Plan([*changes], **plan))]


@pytest.mark.parametrize(
    ("actions", "expected"),
    [
        ([KEEP, KEEP, KEEP, CREATE, CREATE], []),
        ([KEEP, KEEP, REPLACE], []),
        ([KEEP, REPLACE, CREATE], ["quorum"]),
        ([KEEP, REPLACE, REPLACE], ["quorum"]),
        ([KEEP, KEEP, KEEP, REPLACE, REPLACE], ["quorum"]),
    ],
)
def test_one_vm_may_stop_if_a_quorum_remains(actions: list[Actions], expected: list[str]) -> None:
    assert review(*vms(*actions)) == expected


@pytest.mark.parametrize(
    ("actions", "ending"),
    [
        ([KEEP, REPLACE, REPLACE], "leaves 1; the quorum is 2"),
        ([DELETE, DELETE, DELETE], "leaves 0; the quorum is 2"),
        ([KEEP, KEEP, KEEP, DELETE, DELETE], f"leaves 3 for a quorum of 3{HOW_TO_SHRINK}"),
    ],
)
def test_the_finding_says_what_remains(actions: list[Actions], ending: str) -> None:
    [finding] = review_core_nodes(Plan(vms(*actions)))
    assert finding.message.endswith(ending)


def test_other_vms_do_not_count_as_core_nodes() -> None:
    manager = change("aws_instance.manager", REPLACE, {}, role="manager")
    assert not review(*vms(KEEP, KEEP, REPLACE), manager)


@pytest.mark.parametrize(
    ("record", "last_two", "expected"),
    [(DELETE, DELETE, ["removal"]), (CREATE, DELETE, ["quorum"]), (KEEP, KEEP, [])],
    ids=["retired before", "retired by the same plan", "not deleted yet"],
)
def test_nodes_must_retire_before_their_deletion(
    record: Actions, last_two: Actions, expected: list[str]
) -> None:
    assert review(*vms(KEEP, KEEP, KEEP, last_two, last_two), retiring(record)) == expected


def test_nodes_are_retired_once_the_plan_is_applied() -> None:
    assert find_retired_nodes(Plan([retiring(CREATE)]), after_apply=True) == {"node-4", "node-5"}


@pytest.mark.parametrize(
    ("waits_for", "expected"),
    [
        ({2: 1, 3: 2}, "restart"),
        ({1: 2, 2: 3}, "restart"),
        ({2: 1, 3: 1}, "quorum"),
        ({2: 1}, "quorum"),
        ({}, "quorum"),
    ],
    ids=str,
)
def test_restarts_must_wait_for_each_other(waits_for: dict[int, int], expected: str) -> None:
    dependencies = {
        f"aws_instance.n{later}": frozenset({f"aws_instance.n{earlier}"})
        for later, earlier in waits_for.items()
    }
    assert review(*vms(UPDATE, UPDATE, UPDATE), dependencies=dependencies) == [expected]


def test_the_finding_names_the_node_that_restarts() -> None:
    [finding] = review_core_nodes(Plan(vms(KEEP, UPDATE, KEEP)))
    assert finding.message == "node-2 restarts"


def test_new_tags_restart_nothing() -> None:
    assert not review(*vms(UPDATE, UPDATE, UPDATE, argument="tags"))


@pytest.mark.parametrize(
    ("ignored", "delivery", "expected"),
    [
        ("user_data", REPLACE, ["restart"]),
        ("user_data", KEEP, ["deferred"]),
        ("ami", REPLACE, ["restart", "deferred"]),
    ],
)
def test_an_ignored_change_is_deferred_unless_it_is_delivered(
    ignored: str, delivery: Actions, expected: list[str]
) -> None:
    association = change("aws_ssm_association.n1", delivery, {}, role="node-1")
    assert review(*vms(KEEP, KEEP, KEEP, ignored={ignored: "new"}), association) == expected


@pytest.mark.parametrize(
    ("protection", "release", "owner", "node", "expected"),
    [
        (KEEP, CREATE, "shop", KEEP, ["quorum"]),
        (KEEP, CREATE, "shop", UPDATE, ["quorum"]),
        (KEEP, KEEP, "shop", UPDATE, ["restart"]),
        (CREATE, CREATE, "shop", KEEP, []),
        (KEEP, CREATE, "orders", KEEP, []),
    ],
    ids=["VMs that ignore it", "upgrade", "update", "newly protected", "another cluster is new"],
)
def test_a_plan_that_the_release_guard_rejects_is_reported_once(protection, release, owner, node, expected):
    guard = [
        change(f"terraform_data.{name}_0A1B2C3D", actions, {"input": {key: "a time"}})
        for name, actions, key in (
            ("shop_protected-since", protection, PROTECTED_SINCE),
            (f"{owner}_release-since", release, RELEASE_SINCE),
        )
    ]
    assert review(*vms(node, KEEP, KEEP), *guard) == expected


def stateful_set(actions: Actions, replicas: int = 5, template: str = "old", **more: Any) -> ResourceChange:
    before = {"spec": [{"replicas": "5", "template": "old"}]}
    after = {"spec": [{"replicas": str(replicas), "template": template}]}
    return change("kubernetes_stateful_set_v1.core", actions, before, after, **more)


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        ([stateful_set(KEEP)], []),
        ([stateful_set(REPLACE, template="new")], ["quorum"]),
        ([stateful_set(UPDATE, template="new")], ["restart"]),
        ([stateful_set(UPDATE, replicas=7)], []),
        ([stateful_set(UPDATE, replicas=3)], ["quorum"]),
        ([stateful_set(UPDATE, replicas=3), retiring(DELETE)], ["removal"]),
        ([stateful_set(UPDATE, replicas=2), retiring(DELETE)], ["quorum"]),
        ([stateful_set(KEEP, ignored={"spec": "larger volumes"})], ["deferred"]),
    ],
)
def test_a_stateful_set_may_lose_only_retired_pods(
    changes: list[ResourceChange], expected: list[str]
) -> None:
    assert review(*changes) == expected


DRAINED = "digitalocean_kubernetes_node_pool"
UNDRAINED = "aws_eks_node_group"


@pytest.mark.parametrize(
    ("type_", "label", "actions", "expected"),
    [
        (UNDRAINED, "jvm", UPDATE, "restart"),
        (UNDRAINED, "spot", UPDATE, "handover"),
        (DRAINED, "jvm", CREATE_FIRST, "restart"),
        (DRAINED, "jvm", REPLACE, "quorum"),
        (UNDRAINED, "jvm", CREATE_FIRST, "quorum"),
        (UNDRAINED, "system", CREATE_FIRST, "handover"),
        (UNDRAINED, "spot", REPLACE, "gap"),
        (UNDRAINED, "spot", DELETE, "removal"),
        (UNDRAINED, "jvm", DELETE, "quorum"),
    ],
)
def test_core_nodes_change_their_node_pool_safely_only_through_a_drain(
    type_: str, label: str, actions: Actions, expected: str
) -> None:
    pool = {"labels": {"aether-pool": label}, "version": "1.35"}
    assert review(change(f"{type_}.pool", actions, pool, pool | {"version": "1.36"})) == [expected]
