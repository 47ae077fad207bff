"""Adds `moved` and `removed` blocks to a stack without losing the team's own.

Terraform JSON accepts one such block as an object, or several as a list. cdktf concatenates two lists, but silently
drops an object that it merges with a list. Without its `removed` block, Terraform destroys what a team wants to keep.
"""

from collections.abc import Iterator
from types import SimpleNamespace
from typing import Any, Final

import jsii
from attrs import evolve
from cdktf import TerraformElement, TerraformStack
from constructs import Construct

from aether_infra.terraform.tree import add_validation, once_per_construct, stack_of

KINDS: Final = ("moved", "removed")


class BlockListElement(TerraformElement):
    """An element that renders lists of `moved` or `removed` blocks."""

    def __init__(self, scope: Construct, id_: str, element_type: str | None = None) -> None:
        super().__init__(scope, id_, element_type)
        self._own_stack = stack_of(scope)
        _check_other_elements(self._own_stack)

    def _list_blocks(self, **blocks: list[dict[str, Any]]) -> dict[str, Any]:
        """Call this in `to_terraform`, which cdktf calls just before it merges the stack's overrides."""
        for kind, override in _read_overrides(self._own_stack).items():
            if kind in blocks and isinstance(override, dict):
                self._own_stack.add_override(kind, [override])
        return blocks


def _read_overrides(stack: TerraformStack) -> dict[str, Any]:
    """A stack has the same field as an element, but jsii exposes it only through the element's type."""
    reference = evolve(stack.__jsii_ref__, interfaces=[TerraformElement.__jsii_type__])  # type: ignore[attr-defined]
    return dict(jsii.get(SimpleNamespace(__jsii_ref__=reference), "rawOverrides"))


@once_per_construct
def _check_other_elements(stack: TerraformStack) -> None:
    add_validation(stack, lambda: _find_single_blocks(stack))


def _find_single_blocks(stack: TerraformStack) -> Iterator[str]:
    """We cannot change what a team's own element renders."""
    for each in stack.node.find_all():
        if isinstance(each, TerraformElement) and _is_rendered_by_team(each):
            rendered = each.to_terraform()
            for kind in KINDS:
                if isinstance(rendered.get(kind), dict) and _has_our_list(stack, kind):
                    yield (
                        f"{each.node.path} renders `{kind}` as a single block, which cdktf drops beside the "
                        "cluster's blocks. Put the block in a list"
                    )


def _has_our_list(stack: TerraformStack, kind: str) -> bool:
    return any(
        kind in each.to_terraform() for each in stack.node.find_all() if isinstance(each, BlockListElement)
    )


def _is_rendered_by_team(element: TerraformElement) -> bool:
    package = type(element).to_terraform.__module__.partition(".")[0]
    return not package.startswith(("aether_infra", "cdktf", "cdktn"))
