"""Construct ids for resources that methods such as `grant` and `allow_to` add."""

import hashlib
from itertools import count

from cdktf import TerraformDataSource, TerraformResource
from constructs import Construct

from aether_infra.terraform.moves import original_expression, original_node
from aether_infra.terraform.strings import resolve_tokens


def stable_id(scope: Construct, prefix: str, *parts: Construct | str | float) -> str:
    """Derive a construct id from a call's arguments, so that removing one call does not affect the others.

    A repeated call gets the same id. A reference does not name its stack, though: if several stacks have its address,
    the calls are numbered in call order.
    """
    text = " ".join(
        original_node(each).path if isinstance(each, Construct) else original_expression(scope, each)
        for each in parts
    )
    id_ = f"{prefix}-{hashlib.sha256(text.encode()).hexdigest()[:8]}"
    references = (resolve_tokens(scope, each) for each in parts if not isinstance(each, Construct))
    if scope.node.try_find_child(id_) and is_ambiguous(scope, " ".join(references)):
        return next(each for number in count(2) if not scope.node.try_find_child(each := f"{id_}-{number}"))
    return id_


def is_ambiguous(scope: Construct, expression: str) -> bool:
    """Whether an expression contains an address that exists in several stacks."""
    addresses = [
        f"{each.terraform_resource_type}.{each.friendly_unique_id}."
        for each in scope.node.root.node.find_all()
        if isinstance(each, TerraformResource | TerraformDataSource)
        and each.terraform_resource_type in expression
    ]
    return any(addresses.count(address) > 1 for address in addresses if address in expression)
