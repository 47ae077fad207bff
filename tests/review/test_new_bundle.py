"""A new bundle is a rolling update in plain words, and so is the upgrade from the stacks of 0.14.0."""

import re
from typing import Any

import pytest
from edited_supervisor import change_bundle
from edits import COMPUTE_TYPES, Example
from snapshot_format import hide_digests, stack_lines
from synthesis import synthesized_stacks

from aether_infra.clouds import load_config_text
from aether_infra.config.summary import SUMMARY_OUTPUT
from aether_infra.review.changes import review_change
from aether_infra.review.plan_edits import find_edits
from aether_infra.review.report import describe_review
from aether_infra.synth import render_stacks

BUNDLE = "bundle (the nodes' supervisor and repairs): changed"
NOT_ROLLING = {"digitalocean-vm", "oracle-vm"}
"""These VMs get new settings only when the operator replaces them."""


@pytest.mark.further
@pytest.mark.parametrize("name", COMPUTE_TYPES)
def test_a_new_bundle_updates_the_nodes_and_loses_nothing(name: str) -> None:
    config = Example(name).to_toml({"cloud.worker_mode": "standalone"})
    old = synthesized_stacks(config)
    with change_bundle("# Another release.\n" * 200):
        new = render_stacks([load_config_text(config)])
        lines = [hide_digests(stack_lines(each)) for each in new.values()]
    assert lines == [hide_digests(stack_lines(each)) for each in old.values()], "a snapshot would change"

    *others, review = review_change(old, new).values()
    assert [describe_review("", each) for each in others] == [["no changes"]] * len(others)
    assert [str(each) for each in find_edits(review.plan).shared] == [BUNDLE]
    assert not [each for each in review.findings if each.is_destructive or each.effect == "unknown"]
    assert ("deferred" if name in NOT_ROLLING else "restart") in {each.effect for each in review.findings}
    report = describe_review("", review)
    assert len(report) < 16
    assert not re.search(r"[0-9a-f]{12}|[A-Za-z0-9+/]{40}", "\n".join(report))


@pytest.mark.further
def test_an_existing_bucket_can_take_the_place_of_the_stacks_own() -> None:
    old, new = (synthesized_stacks(Example("aws").to_toml(keys)) for keys in ({}, {"bundle_bucket": "acme"}))
    [review] = review_change(old, new).values()
    assert "aws_s3_bucket" in {each.type for each in review.plan.resource_changes if each.deletes}
    assert [each.effect for each in review.findings] == ["restart"]


def describe_stack(summary: dict[str, str], expression: str) -> dict[str, Any]:
    resources = {"aws_sqs_queue": {"a": {"name": expression}}}
    return {"aws": {"terraform": {}, "resource": resources, "output": {SUMMARY_OUTPUT: {"value": summary}}}}


@pytest.mark.parametrize(
    ("stored", "edits"),
    [
        ({"repairs": "yes", "web repairs": "yes", "service repairs": "the nodes have no room for them"}, []),
        ({"repairs": "yes", "cloud.repairs": "true", "no worker settings": "true"}, []),
        ({"repairs": "the nodes have no room for the repairs of Aether"}, ["  repairs: (none) → yes"]),
    ],
)
def test_the_forms_of_0_14_0_are_no_changes(stored: dict[str, str], edits: list[str]) -> None:
    old = describe_stack({"image": "node:1", **stored}, '${/*}*/lower("A")}')
    new = describe_stack({"image": "node:1", "repairs": "yes"}, '${lower("A")}')
    assert describe_review("aws", review_change(old, new)["aws"]) == ["aws: no changes", *edits]


@pytest.mark.further
def test_turning_the_repairs_off_is_one_edit() -> None:
    old, new = (synthesized_stacks(Example("aws").to_toml(keys)) for keys in ({}, {"cloud.repairs": False}))
    [review] = review_change(old, new).values()
    assert [str(each) for each in find_edits(review.plan).shared] == ["cloud.repairs: (default) → false"]
    assert [each.effect for each in review.findings] == ["restart"]
