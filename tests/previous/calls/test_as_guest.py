"""The programs that use every released class, method and argument, run again under a team's conditions."""

import json
import re
import runpy
from itertools import pairwise
from pathlib import Path
from typing import Any

import jsii
import pytest
from api_program import Program
from cdktf import Aspects, IAspect, TerraformLocal, TerraformResource
from constructs import Construct
from stack_json import assert_references_resolved, render_app
from team_stacks import PROVIDERS, list_blocks

from aether_infra import move_construct
from aether_infra.review.plan import Outputs
from aether_infra.review.predict import Prediction
from aether_infra.review.synthesized_stack import Stack, list_arguments

pytestmark = pytest.mark.emulated
SOURCE = "terraform_data.source"
"""The team's resource that all references lead to."""
FORMER_NAMES = {"operating_system": "node_os", "machine_image": "vm_image"}
"""An error uses the current name of an argument."""


class Guest(Program):
    """A program that only synthesizes its stack."""

    def check(self, *_: object, **__: object) -> None:
        self.document = render_app(self._app)["shop"]
        assert_references_resolved(self.document)

    def run(self, cloud: str) -> dict[str, Any]:
        test = runpy.run_path(str(Path(__file__).with_name(f"test_{cloud}.py")))[f"test_{cloud}"]
        test.__globals__["Program"] = lambda _: self
        test()
        return self.document


@jsii.implements(IAspect)
class AddTags:
    """The Aspect of CDKTF's manual, which also reaches data sources."""

    def visit(self, node: Any) -> None:
        if hasattr(type(node), "tags_input") and re.match("aws|azurerm", node.terraform_resource_type):
            node.tags = {"from-aspect": "yes", **(node.tags_input or {})}


def render_in_wrapper(cloud: str, *paths: str) -> dict[str, Any]:
    """Run the program in a wrapper that has had these paths, beside the team's own ids and Aspect."""
    program = Guest(cloud)
    stack = program.stack
    Aspects.of(stack).add(AddTags())
    for id_ in ("aws-account", "aws-partition", "aws-region", "google-project", "handover", "protected"):
        TerraformLocal(stack, id_, "taken")
    for old, new in pairwise(paths):
        move_construct(stack, old, to=new)
    for id_ in paths[-1].split("/"):
        program.stack = Construct(program.stack, id_)
    return program.run(cloud)


# The program for AWS is the largest by far, and CI moves a cluster on the AWS emulator.
@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize(
    "cloud", [pytest.param(each, marks=pytest.mark.weekly) if each == "aws" else each for each in PROVIDERS]
)
def test_everything_can_move_and_nothing_collides(cloud: str) -> None:
    before = render_in_wrapper(cloud, "orders")
    after = render_in_wrapper(cloud, "orders", "services/shop")
    assert "from-aspect" not in json.dumps(after["data"])
    for end in ("from", "to"):
        addresses = [each[end] for each in after["moved"]]
        assert len(set(addresses)) == len(addresses), "Terraform rejects ambiguous moves"
    plan = Prediction(Stack(before), Stack(after), Outputs({}, {})).plan()
    changes = {
        each.address: (each.change.actions, *each.differences)
        for each in plan.resource_changes
        # These contain an address or the path of a file, and nothing runs on them.
        if not re.match(
            r"terraform_data\.(handover|\w+_(ready|outdated-at)_)|aws_lambda_function|.*_bundle-index_",
            each.address,
        )
    }
    assert len(changes) > 20
    changed = [f"{address}: {change}" for address, change in changes.items() if change != (("no-op",),)]
    assert not changed, "\n".join(changed)


class ReferringGuest(Guest):
    """Passes a reference in place of each string and list of strings, unless an error says that it cannot."""

    def __init__(self, cloud: str) -> None:
        super().__init__(cloud)
        self._source = TerraformResource(self.stack, "source", terraform_resource_type="terraform_data")
        self._references: dict[str, Any] = {}

    def call(self, function: Any, /, *positional: Any, **named: Any) -> Any:
        references = {name: self._refer(value) for name, value in named.items()}
        references = {name: value for name, value in references.items() if value != named[name]}
        while True:
            try:
                return function(*positional, **named | references)
            except ValueError as error:
                names = re.findall(r"(\w+) must .*reference", str(error))
                rejected = {name for name in references if FORMER_NAMES.get(name, name) in names}
                if not rejected:
                    raise
                references = {name: value for name, value in references.items() if name not in rejected}

    def _refer(self, value: Any) -> Any:
        path = f"output.value_{len(self._references)}"
        if "TfToken" in str(value):
            return value
        if isinstance(value, str):
            return self._references.setdefault(value, self._source.get_string_attribute(path))
        if isinstance(value, list) and value and all(isinstance(each, str) for each in value):
            if len(value) == 2:  # An unknown list of subnets would count as three.
                return list(map(self._refer, value))
            return self._references.setdefault(str(value), self._source.get_list_attribute(path))
        if isinstance(value, dict):
            return {name: self._refer(each) for name, each in value.items()}
        return value


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize("cloud", PROVIDERS)
def test_references_work_and_their_resource_can_be_retagged(cloud: str) -> None:
    document = ReferringGuest(cloud).run(cloud)
    text = json.dumps(document)
    assert SOURCE in text
    mangled = re.search(rf'(?i)tftoken|token[.-]\d|\\"{SOURCE}', text)
    assert not mangled, f"a reference was treated as text: {text[: mangled.end() + 50][-200:]}"
    for address, block in list_blocks(document):
        keys = str(block.get("for_each"))
        is_reference = "${" in keys and SOURCE in keys  # The record of requirements names an address as text.
        assert not is_reference or "nonsensitive" in keys, f"{address} rejects a sensitive value"
        if address.startswith("data.") and "policy_document" not in address and f"{address}." in text:
            arguments = json.dumps(list_arguments(block))
            is_deferred = SOURCE in arguments or ("lifecycle" in block and "local." in arguments)
            assert not is_deferred, f"a new tag makes {address} unknown"
