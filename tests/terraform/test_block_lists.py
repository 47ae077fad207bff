"""A team's own `moved` and `removed` blocks survive beside ours."""

import json

import pytest
from cdktf import App, TerraformElement, TerraformStack, Testing

from aether_infra import move_construct
from aether_infra.terraform.builtin import DataResource, Moved
from aether_infra.terraform.moves import Forgotten
from aether_infra.terraform.protection import add_protection

OWN = {
    "moved": {"from": "terraform_data.bills", "to": "terraform_data.invoices"},
    "removed": {"from": "google_storage_bucket.invoices", "lifecycle": {"destroy": False}},
}


def rename(stack):
    move_construct(stack, "old", to="new")
    DataResource(stack, "new")


OURS = {
    "forgotten": lambda stack: Forgotten(stack, "binding", "terraform_data"),
    "moved": lambda stack: Moved(DataResource(stack, "new"), "terraform_data.old"),
    "renamed": rename,
    "protected": lambda stack: add_protection(DataResource(stack, "database")),
}


class OwnElement(TerraformElement):
    blocks = None

    def to_terraform(self):
        return self.blocks


def render(stack):
    document = json.loads(Testing.synth(stack, run_validations=True))
    blocks = {kind: document.get(kind, []) for kind in OWN}
    return {kind: each if isinstance(each, list) else [each] for kind, each in blocks.items()}


@pytest.mark.parametrize("ours", OURS)
@pytest.mark.parametrize("form", ["object", "list", "paths"])
@pytest.mark.parametrize("is_first", [True, False])
def test_an_override_keeps_its_blocks_and_ours(ours, form, is_first, tmp_path):
    def override(stack):
        for kind, block in OWN.items():
            if form == "paths":
                for key, value in block.items():
                    stack.add_override(f"{kind}.{key}", value)
            else:
                stack.add_override(kind, block if form == "object" else [block])

    plain, stack = (TerraformStack(App(outdir=str(tmp_path)), "shop") for _ in range(2))
    OURS[ours](plain)
    for step in (override, OURS[ours]) if is_first else (OURS[ours], override):
        step(stack)
    assert render(stack) == {kind: [*blocks, OWN[kind]] for kind, blocks in render(plain).items()}


@pytest.mark.parametrize("ours", ["moved", "renamed", "protected"])
def test_an_element_can_have_a_single_block_of_a_kind_that_we_do_not_render(ours, tmp_path):
    stack = TerraformStack(App(outdir=str(tmp_path)), "shop")
    OwnElement(stack, "own").blocks = {"removed": OWN["removed"]}
    OURS[ours](stack)
    assert render(stack)["removed"] == [OWN["removed"]]


@pytest.mark.parametrize("kind", OWN)
def test_an_element_with_a_single_block_is_rejected_until_it_has_a_list(kind, tmp_path):
    stack = TerraformStack(App(outdir=str(tmp_path)), "shop")
    element = OwnElement(stack, "own")
    element.blocks = {kind: OWN[kind]}
    OURS["forgotten"](stack)
    with pytest.raises(RuntimeError, match=f"shop/own renders `{kind}` as a single block"):
        render(stack)
    element.blocks = {kind: [OWN[kind]]}
    assert OWN[kind] in render(stack)[kind]
