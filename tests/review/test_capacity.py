"""The review says when fewer workers serve."""

from typing import Any

import pytest
from edits import Example

from aether_infra.config.summary import SUMMARY_OUTPUT, WORKER_SCRIPTS
from aether_infra.review.capacity_changes import find_capacity_drops
from aether_infra.review.changes import review_change
from aether_infra.review.plan import Change, Outputs, Plan, ResourceChange
from aether_infra.review.report import describe_review

SCALE_SET = "azurerm_linux_virtual_machine_scale_set"
HEAP = {"node.heap": "1g"}


@pytest.mark.parametrize(
    ("running", "initial", "has_workers", "expected"),
    [(7, 0, True, ["from 7 to 0 workers"]), (7, 7, True, []), (0, 0, True, []), (7, 0, False, [])],
    ids=["busy", "min_nodes is raised", "idle", "no workers"],
)
def test_a_real_plan_counts_the_workers(
    running: int, initial: int, expected: list[str], *, has_workers: bool
) -> None:
    change = Change(actions=("create", "delete"), before={"instances": running}, after={"instances": initial})
    outputs = {SUMMARY_OUTPUT: {WORKER_SCRIPTS: "digest"} if has_workers else {}}
    group = ResourceChange(address=f"{SCALE_SET}.nodes_workers_0123ABCD", type=SCALE_SET, change=change)
    findings = find_capacity_drops(Plan([group], outputs=Outputs(outputs, outputs)))
    assert [each.message.partition("drops ")[2].partition(".")[0] for each in findings] == expected


@pytest.mark.emulated
@pytest.mark.parametrize(
    ("name", "edit", "expected"),
    [
        ("azure-vm", {"spot": True}, "drops to 1 worker"),
        ("azure-vm", {"spot": True, "min_nodes": 10}, "drops to 7 workers"),
        ("azure-vm", HEAP, "a fifth of the workers"),
        ("azure-vm", {"max_nodes": 20}, None),
        ("gcp-vm", {"availability_zones": 2}, "drops to 1 worker"),
        ("gcp-vm", HEAP, None),
        ("digitalocean-vm", HEAP, "without checking"),
        ("oracle-vm", {"max_nodes": 20}, None),
        ("kubernetes", HEAP, "by one worker"),
        ("kubernetes", {"max_nodes": 20}, None),
    ],
)
def test_diff_warns_of_a_drop(name: str, edit: dict[str, Any], expected: str | None) -> None:
    example, values = Example(name), {"cloud.worker_mode": "standalone"}
    reviews = review_change(example.render(values), example.render(values | edit))
    lines = [
        line for each in reviews.items() for line in describe_review(*each) if line.startswith("  warning:")
    ]
    assert [str(expected) in each for each in lines] == ([True] if expected else []), lines
