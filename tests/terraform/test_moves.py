"""`move_construct` keeps resources and default names."""

import json
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest
from cdktf import App, TerraformStack, Testing
from constructs import Construct

from aether_infra import move_construct
from aether_infra.cluster.aether_versions import DEFAULT_IMAGE
from aether_infra.kubernetes import AetherWorkload
from aether_infra.review.changes import review_change
from aether_infra.terraform.builtin import DataResource, Moved
from aether_infra.terraform.protection import add_protection
from aether_infra.terraform.stable_id import stable_id


@pytest.fixture
def stack(tmp_path: Path) -> TerraformStack:
    return TerraformStack(App(outdir=str(tmp_path)), "shop")


def render(outdir: Path, *ids: str) -> dict[str, Any]:
    stack = TerraformStack(App(outdir=str(outdir)), "shop")
    for old, new in pairwise(ids):
        move_construct(stack, old, to=new)
    wrapper = Construct(stack, ids[-1])
    database = DataResource(wrapper, "database")
    add_protection(database, parts=["disk"])
    Moved(database, "terraform_data.older")
    DataResource(wrapper, "fixed").override_logical_id("fixed")
    DataResource(wrapper, stable_id(wrapper, "by-construct", database))
    DataResource(wrapper, stable_id(wrapper, "by-reference", database.id))
    return {"shop": {"terraform": {}} | json.loads(Testing.synth(stack, run_validations=True))}


@pytest.mark.parametrize("deployed", [["first"], ["first", "second"]])
def test_the_review_predicts_no_change_from_any_earlier_path(deployed: list[str], tmp_path: Path) -> None:
    review = review_change(render(tmp_path, *deployed), render(tmp_path, "first", "second", "third"))["shop"]
    assert {each.change.actions for each in review.plan.resource_changes} == {("no-op",)}


def test_a_renamed_cluster_keeps_its_default_name(stack: TerraformStack) -> None:
    move_construct(stack, "orders", to="aether")
    assert AetherWorkload(stack, "aether", image=DEFAULT_IMAGE).cluster.name == "orders"


@pytest.mark.parametrize(
    ("path", "to", "message"),
    [
        ("a", "a", "two paths"),
        ("/a", "b", "two paths"),
        ("a", "", "two paths"),
        ("a", "early", "before you create"),
    ],
)
def test_a_wrong_call_is_rejected(path: str, to: str, message: str, stack: TerraformStack) -> None:
    Construct(stack, "early")
    with pytest.raises(ValueError, match=message):
        move_construct(stack, path, to=to)


def test_the_destination_must_exist_at_synthesis(stack: TerraformStack) -> None:
    move_construct(stack, "orders", to="services/orders")
    with pytest.raises(RuntimeError, match="has no construct 'services/orders'"):
        stack.run_all_validations()
    Construct(Construct(stack, "services"), "orders")
    stack.run_all_validations()
