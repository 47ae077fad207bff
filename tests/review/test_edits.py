"""Selected configuration changes are either rejected or harmless, and `diff` reports which."""

from typing import Any

import pytest
from edit_cost import compare, cost_of
from edits import ABSENT, FIVE_NODES, MANAGER, RETIRING, SIZES, THREE_NODES, Example

DESTRUCTIVE = (
    ("aws", "app-http.port", ABSENT, 9000),
    ("aws", "compute", ABSENT, "eks"),
    ("aws", "data", ABSENT, "ephemeral"),
    ("aws-ec2", "cluster.nodes", 5, 3),
    ("aws-eks", "kubernetes.namespace", ABSENT, "other"),
    (
        "aws-eks",
        "private_subnet_ids",
        *([f"subnet-0123456789abcde1{end}" for end in ends] for ends in ("123", "124")),
    ),
    ("aws-eks", "vpc_cidr", ABSENT, "172.16.0.0/16"),
    ("azure", "allowed_cidrs", ["10.0.0.0/8"], []),
    ("azure-vm", "cluster.nodes", 5, 3),
    ("digitalocean", "cluster.nodes", 5, 3),
    ("digitalocean-vm", "cluster.nodes", 5, 3),
    ("gcp-vm", "cluster.nodes", 5, 3),
    ("oracle-vm", "data_volume_gib", 200, 60),
)
NAMED_ZONES = ["us-west-2a", "us-west-2b", "us-west-2c"]
HARMLESS = (
    ("aws", "availability_zones", ABSENT, NAMED_ZONES, set()),
    ("aws", "nat", "per_az", "single", {"handover"}),
    ("aws-ec2", "availability_zones", ABSENT, NAMED_ZONES, set()),
    ("aws-eks", "availability_zones", ABSENT, NAMED_ZONES, set()),
    ("aws-ec2", "availability_zones", 2, 3, set()),
    ("aws-ec2", "node.heap", ABSENT, "1g", {"restart"}),
    ("aws-eks", "admin_principals", ABSENT, ["arn:aws:iam::123456789012:role/deploy"], set()),
    ("aws-eks", "cloud.domain", "shop.example.com", ABSENT, {"handover", "removal"}),
    ("aws-eks", "cloud.tags", {"team": "blue"}, {"team": "red"}, {"capacity", "handover", "note", "restart"}),
    ("aws-eks", "system_instance_type", "t3.large", "t3.xlarge", {"handover"}),
    ("digitalocean-vm", "cloud.domain", "a.example.com", "b.example.com", {"handover", "note"}),
    ("digitalocean-vm", "node.heap", ABSENT, "1g", {"capacity", "deferred"}),
    ("gcp-vm", "cloud.tags", {"team": "blue"}, {"team": "red"}, {"note", "restart"}),
    ("kubernetes", "data_volume_gib", ABSENT, 60, {"deferred"}),
    ("kubernetes", "kubernetes.storage_class", ABSENT, "fast", {"deferred"}),
)
"""Harmless changes, each with the effects that `diff` reports."""


@pytest.mark.parametrize(("example", "key", "old", "new"), DESTRUCTIVE)
def test_a_destructive_change_is_rejected_before_any_stack_changes(
    example: str, key: str, old: Any, new: Any
) -> None:
    cost = cost_of(Example(example).edit(key, old, new, SIZES))
    assert cost.refused
    assert not cost.changed
    assert not cost.problems


@pytest.mark.emulated
@pytest.mark.parametrize(("example", "key", "old", "new", "effects"), HARMLESS)
def test_a_harmless_change_gets_only_notes(
    example: str, key: str, old: Any, new: Any, effects: set[str]
) -> None:
    cost = cost_of(Example(example).edit(key, old, new))
    assert not cost.lost + cost.gaps
    assert {each.effect or each.kind for each in cost.findings} == effects


@pytest.mark.further
def test_a_node_pool_keeps_its_subnets_when_they_are_reordered_and_names_a_removed_one() -> None:
    subnets = [f"subnet-0123456789abcde1{end}" for end in "1234"]
    reordered, replaced = (
        cost_of(Example("aws-eks").edit("private_subnet_ids", subnets[:3], new, SIZES))
        for new in (subnets[2::-1], subnets[1:])
    )
    assert "a zone that is no longer listed" not in f"{reordered.findings}"
    assert "a zone that is no longer listed" in f"{replaced.findings}"


@pytest.mark.further
def test_disabling_https_replaces_the_management_listener() -> None:
    context = {"management_cidrs": ["10.9.0.0/16"], "plain_http": True}
    cost = cost_of(Example("aws").edit("cloud.domain", "shop.example.com", ABSENT, context))
    assert [each.change.actions for each in cost.changed if each.change.before.get("port") == 8080] == [
        ("delete", "create")
    ]
    assert not cost.problems
    assert not [each for each in cost.findings if each.is_destructive]


@pytest.mark.further
def test_diff_says_that_a_removed_key_still_encrypts_the_data() -> None:
    key = "arn:aws:kms:us-west-2:123456789012:key/1"
    findings = cost_of(Example("aws").edit("kms_key_arn", key, ABSENT)).findings
    assert "aws_efs_file_system.data_7E2128CA keeps its kms_key_id" in f"{findings}"


@pytest.mark.further
@pytest.mark.parametrize(
    ("example", "key", "old"),
    [("gcp-vm", "spot", True), ("oracle-vm", "spot", True), ("gcp", "authorized_cidrs", ["10.9.0.0/16"])],
)
def test_removing_a_key_takes_effect(example: str, key: str, old: Any) -> None:
    cost = cost_of(Example(example).edit(key, old, ABSENT, {"endpoint_public": ABSENT}))
    assert cost.changed
    assert "deferred" not in {each.effect for each in cost.findings}


def test_an_unprotected_loss_is_detected() -> None:
    cost = cost_of(Example("aws").edit("data", "efs", "ephemeral", {"cloud.protect": False}))
    assert "aws_efs_file_system.data_7E2128CA" in cost.problems["unblocked losses"]


@pytest.mark.weekly(except_first=True)
@pytest.mark.emulated
@pytest.mark.parametrize("example", ["aws", "aws-ec2", "azure-vm", "digitalocean-vm", "gcp-vm", "oracle-vm"])
def test_keep_autoscaler_enables_the_manager_without_downtime(example: str) -> None:
    both = MANAGER | {"cloud.manager.keep_autoscaler": True}
    for key, old, new in (
        ("cloud.manager.enabled", ABSENT, True),
        ("cloud.manager.keep_autoscaler", True, ABSENT),
    ):
        cost = cost_of(Example(example).edit(key, old, new, both))
        assert not cost.refused
        assert not cost.problems


@pytest.mark.further
@pytest.mark.parametrize(("example", "protect"), [("aws-ec2", False), ("gcp", True)])
def test_diff_explains_how_to_retire_core_nodes(example: str, *, protect: bool) -> None:
    three, five, retiring = (
        Example(example).render(each | {"cloud.protect": protect})
        for each in (THREE_NODES, FIVE_NODES, RETIRING)
    )
    (quorum,) = (each for each in compare(five, three).findings if each.kind == "quorum")
    assert "cloud.retiring_nodes = 2" in quorum.message
    assert not [each for each in compare(retiring, three).findings if each.is_destructive]
