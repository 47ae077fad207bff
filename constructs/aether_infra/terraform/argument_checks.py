"""Validates construct arguments, and handles those that are unknown until apply."""

import json
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any, Final

from cdktf import (
    Fn,
    ListTerraformIterator,
    Precondition,
    TerraformDataSource,
    TerraformIterator,
    TerraformLocal,
    TerraformResource,
    Token,
)
from constructs import Construct

from aether_infra.cluster.tokens import as_reference, contains_token, is_unknown
from aether_infra.config.checks import Check
from aether_infra.config.keys import Table, check_of

UNKNOWN_ZONES: Final = 3


def check_argument(name: str, value: Any, check: Check) -> None:
    """Validate an argument, often with the check of the matching `aether.toml` key. Tokens always pass.

    Raises:
        ValueError: the value is invalid. The message describes the valid ones.
    """
    reject(find_value_problems(name, value, check))


def find_value_problems(name: str, value: Any, check: Check) -> Iterator[str]:
    """Yield the problem with an argument, if it has one. Tokens always pass."""
    if not check.accepts(value) and not Token.is_unresolved(value):
        yield f"{name} must be {check.description}; got {value!r}"


def find_key_problems(table: type[Table], **arguments: Any) -> Iterator[str]:
    """Validate arguments with the checks of the `aether.toml` keys that have the same names. None always passes."""
    for name, value in arguments.items():
        if value is not None:
            yield from find_value_problems(name, value, check_of(table, name))


def find_references(**arguments: object) -> Iterator[str]:
    """Yield a problem for each argument that contains a reference, although Python needs its value."""
    for name, value in arguments.items():
        if contains_token(str(value)) or (isinstance(value, float) and Token.is_unresolved(value)):
            yield f"{name} must be known at synthesis: pass the value itself, not a reference"


def reject(problems: Iterable[str]) -> None:
    """Raise one `ValueError` that lists all problems, if there are any."""
    if message := "\n".join(problems):
        raise ValueError(message)


def check_single(name: str, resource: object) -> None:
    """Reject a block with `for_each` or `count`. A plan would fail, because only its instances have attributes.

    Raises:
        ValueError: the argument is such a block.
    """
    if isinstance(resource, TerraformResource | TerraformDataSource) and (
        resource.for_each is not None or resource.count is not None
    ):
        raise ValueError(
            f"{name} has for_each or count, so it is not one resource: {resource.node.path}. Make one call for each "
            "instance, with a data source for it, or with an attribute such as "
            f'Token.as_string(Fn.lookup_nested({name}.fqn, ["KEY", "id"]))'
        )


def check_items(name: str, values: Mapping[str, str] | Iterable[str] | None, check: Check) -> None:
    """Validate each item of a list or each value of a map.

    Raises:
        ValueError: items are invalid. The message lists all of them.
    """
    items = values if isinstance(values, Mapping) else list(values or ())
    reject(find_item_problems(name, items, check))


def find_item_problems(name: str, values: object, check: Check) -> Iterator[str]:
    """Yield the invalid items of a list or map argument."""
    if not isinstance(values, Mapping | list | tuple):
        return
    for key, value in values.items() if isinstance(values, Mapping) else enumerate(values):
        if not contains_token(f"{key}{value}") and not check.accepts(value):
            got = "" if isinstance(values, Mapping) else f"; got {value!r}"  # a map's values may be secrets
            yield f"{name}[{key!r}] must be {check.description}{got}"


def iterate_list(items: Sequence[str]) -> ListTerraformIterator:
    """Iterate over an unknown list. It may be sensitive, as every SSM parameter is, which `for_each` would reject."""
    return TerraformIterator.from_list(Token.as_list(Fn.nonsensitive(Fn.toset(list(items)))))


def to_operand(scope: Construct, id_: str, text: str) -> str:
    """A string as an operand of an expression: quoted, or the local value `id_` if it contains a token."""
    return TerraformLocal(scope, id_, text).fqn if Token.is_unresolved(text) else json.dumps(text)


def one_per_zone(items: Sequence[str]) -> list[str]:
    """The items of a list, or the first three of an unknown list, because each zone needs its own resources."""
    listed = list(items)
    if Token.is_unresolved(listed):
        return [Token.as_string(Fn.element(listed, index)) for index in range(UNKNOWN_ZONES)]
    return listed


def require_three(name: str, items: Sequence[str]) -> list[Precondition]:
    """Make Terraform reject an unknown list that is too short for `one_per_zone`, which would repeat its items."""
    if not is_unknown(items):
        return []
    message = (
        f"{name} is a reference to a list with fewer than three items, and its length is unknown at synthesis. "
        "Pass each item instead, such as [Fn.element(items, 0), Fn.element(items, 1)]."
    )
    condition = f"${{length({as_reference(items)}) >= {UNKNOWN_ZONES}}}"
    return [Precondition(condition=condition, error_message=message)]
