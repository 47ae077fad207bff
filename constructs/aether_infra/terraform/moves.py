"""Keeps the resources of a construct that is renamed, or that moves into another construct.

cdktf derives every address from the construct's path. So do some of our default names, which must not change either.
"""

import re
from itertools import pairwise
from typing import Any, Final

from cdktf import TerraformElement, TerraformResource, TerraformStack
from constructs import Construct, IConstruct, Node, RootConstruct

from aether_infra.terraform.block_lists import BlockListElement
from aether_infra.terraform.builtin import Moved, resource_address
from aether_infra.terraform.signature import validated
from aether_infra.terraform.strings import resolve_tokens
from aether_infra.terraform.tree import add_validation, once_per_construct, scopes_of, stack_of

ID: Final = "aether-moves"


@validated()
def move_construct(stack: TerraformStack, path: str, *, to: str) -> None:
    """Keep the resources, default names and deletion protection of a construct whose path has changed.

    Call it before you create the construct, and keep the call. For a further move, add another call after it.

    Args:
        stack: the stack of the construct.
        path: its previous path below the stack, such as `orders`.
        to: its new path, such as `services/orders`.

    Raises:
        ValueError: a path is invalid, or the construct already exists.
    """
    if path == to or not all([*path.split("/"), *to.split("/")]):
        raise ValueError(
            f"path and to must be two paths below the stack, such as 'services/orders'; got {path!r} and {to!r}"
        )
    if _find(stack, to):
        raise ValueError(f"{to} already exists: call move_construct before you create it")
    if not _moves_of(stack):
        add_validation(stack, _MovedBlocks(stack, ID).find_problems)
    _moves_of(stack).append((path, to))


def original_node(construct: IConstruct) -> Node:
    """The node of a construct before its first move. Derive names from its `path` or `addr`."""
    return next(iter(_list_predecessors(construct)), construct).node


def original_id(scope: Construct, id_: str) -> str:
    """The id that a construct which is about to be created had before its first move."""
    paths = _list_former_paths(scope, id_)
    return paths[0].rpartition("/")[2] if paths else id_


def original_expression(scope: Construct, value: str | float) -> str:
    """Resolve tokens as `resolve_tokens` does, but to the addresses before the first move. Derive ids from it."""
    text = resolve_tokens(scope, value)
    if "${" not in text:
        return text
    for stack in filter(_moves_of, scopes_of(scope)[0].node.children):
        for element in stack.node.find_all():
            # cdktf fixes an element's name when it is first read, so only compute it here.
            if isinstance(element, TerraformElement) and (name := _default_name(element)) in text:
                original = next(iter(_list_former_names(element)), name)
                text = re.sub(rf"(?<=\.){name}(?![\w-])", original, text)
    return text


def has_move(resource: TerraformResource) -> bool:
    """Whether the team has moved a resource with cdktf's methods. In Python, `has_resource_move` fails for an id."""
    return bool(resource.to_metadata().get("moved"))


def former_addresses(resource: TerraformResource) -> list[str]:
    """The addresses that a resource had before `move_construct` and its own `move_from_id`, oldest first."""
    addresses = [f"{resource.terraform_resource_type}.{name}" for name in _list_former_names(resource)]
    if has_move(resource):
        [move] = resource.to_terraform()["moved"]
        addresses.append(move["from"])
    return [each for each in dict.fromkeys(addresses) if each != resource_address(resource)]


@once_per_construct
def _moves_of(_stack: IConstruct) -> list[tuple[str, str]]:
    """The previous and the new path of each move in a stack, oldest first."""
    return []


def _find(stack: TerraformStack, path: str) -> IConstruct | None:
    found: IConstruct | None = stack
    for id_ in path.split("/"):
        found = found and found.node.try_find_child(id_)
    return found


def _list_former_paths(construct: IConstruct, *children: str) -> list[str]:
    stack = stack_of(construct)
    if not _moves_of(stack):
        return []
    path = "/".join([construct.node.path, *children]).removeprefix(f"{stack.node.path}/")
    paths: list[str] = []
    for old, new in reversed(_moves_of(stack)):
        if f"{path}/".startswith(f"{new}/"):
            path = old + path.removeprefix(new)
            paths.insert(0, path)
    return paths


@once_per_construct
def _list_predecessors(construct: IConstruct) -> list[TerraformElement]:
    """An element at each former path. They are outside the app, so they are not synthesized."""
    predecessors = []
    for path in _list_former_paths(construct):
        stack = stack_of(construct)
        scope: Construct = RootConstruct()
        for parent in scopes_of(stack)[1:-1]:
            scope = Construct(scope, parent.node.id)
        scope = TerraformStack(scope, stack.node.id)
        *parent_ids, id_ = path.split("/")
        for parent_id in parent_ids:
            scope = Construct(scope, parent_id)
        predecessors.append(TerraformElement(scope, id_))
    return predecessors


@once_per_construct
def _default_name(element: TerraformElement) -> str:
    return stack_of(element).get_logical_id(element)


def _list_former_names(element: TerraformElement) -> list[str]:
    predecessors = _list_predecessors(element)
    if predecessors and element.friendly_unique_id != _default_name(element):
        return []  # `override_logical_id` has made it independent of the path.
    return [stack_of(element).get_logical_id(each) for each in predecessors]


class Forgotten(BlockListElement):
    """Takes the id that a resource had, and makes Terraform drop that resource from the state without deleting it.

    Only an apply does so: `terraform destroy` ignores `removed` blocks.
    """

    def __init__(self, scope: Construct, id_: str, resource_type: str) -> None:
        super().__init__(scope, id_)
        self._resource_type = resource_type

    def to_terraform(self) -> Any:
        """The blocks in Terraform JSON, also for the paths before `move_construct`."""
        names = dict.fromkeys([*_list_former_names(self), self.friendly_unique_id])
        addresses = [f"{self._resource_type}.{name}" for name in names]
        # Terraform 1.11 to 1.15 report a cycle if they forget a resource while they replace one of its dependents with
        # `create_before_destroy`. The state records dependencies by address, so a move detaches the resource first.
        moves = [{"from": each, "to": f"{each}_forgotten"} for each in addresses]
        removals = [{"from": move["to"], "lifecycle": {"destroy": False}} for move in moves]
        return self._list_blocks(moved=moves, removed=removals)


class _MovedBlocks(BlockListElement):
    """The `moved` blocks for all calls of `move_construct` in a stack."""

    def find_problems(self) -> list[str]:
        """Report the moves that lead nowhere."""
        stack = stack_of(self)
        paths = {path for each in stack.node.find_all() for path in _list_former_paths(each)}
        return [
            f"move_construct: the stack has no construct {new!r}. Correct the path, or remove the call"
            for old, new in _moves_of(stack)
            if old not in paths
        ]

    def to_terraform(self) -> Any:
        """The blocks in Terraform JSON."""
        moves = list[tuple[str, str]]()
        for each in stack_of(self).node.find_all():
            if isinstance(each, TerraformResource) and _list_predecessors(each):
                moves += pairwise(_list_steps(each))
        return self._list_blocks(moved=[{"from": old, "to": new} for old, new in moves])


def _list_steps(resource: TerraformResource) -> list[str]:
    """Terraform allows one move to each address. If a resource already has one, ours lead to where that starts."""
    if has_move(resource):
        return former_addresses(resource)
    own = resource.node.try_find_child("moved")
    return [
        *former_addresses(resource),
        own.former_address if isinstance(own, Moved) else resource_address(resource),
    ]
