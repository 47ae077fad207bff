"""Construct ids and resource names."""

import re

from cdktf import TerraformElement, TerraformIterator, TerraformResource, Token
from constructs import Construct

from aether_infra.cluster.tokens import LIST_TOKEN, TOKEN
from aether_infra.terraform.argument_checks import iterate_list
from aether_infra.terraform.builtin import Moved, resource_address
from aether_infra.terraform.moves import original_expression


def construct_id(scope: Construct, name: str) -> str:
    """Derive the id of a new construct in `scope` from a name that may contain tokens.

    Tokens are not stable, so each becomes `reference`. If that id is taken, a number is appended.
    """
    id_ = re.sub(f"{TOKEN.pattern}|{LIST_TOKEN.pattern}", "reference", name).replace("/", "_")
    if id_ == name.replace("/", "_"):
        return id_
    same = [
        child for child in scope.node.children if re.fullmatch(rf"{re.escape(id_)}(-\d+)?", child.node.id)
    ]
    return f"{id_}-{len(same) + 1}" if same else id_


def label(scope: Construct, value: str | float) -> str:
    """A stable name for a value in ids and descriptions: the value itself, or the expression behind a token."""
    return re.sub(r"[^A-Za-z0-9_.-]+", "_", original_expression(scope, value)).strip("_")[:100]


def iterate[Item: str | None](item: Item) -> tuple[TerraformIterator | None, Item | str]:
    """Return the `for_each` and the value for a list item. cdktf encodes a wholly unknown list as one item."""
    if not item or not Token.is_unresolved([item]):
        return None, item
    items = iterate_list([str(item)])
    return items, Token.as_string(items.value)


def moved_from(scope: Construct, id_: str, resource: TerraformResource) -> str:
    """Add a `moved` block from the construct id that a resource had in `scope`, and return the former address."""
    former = TerraformElement(scope, id_).friendly_unique_id
    former_address = f"{resource_address(resource).partition('.')[0]}.{former}"
    Moved(resource, former_address)
    return former_address
