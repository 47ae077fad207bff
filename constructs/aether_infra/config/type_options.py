"""Takes a type hint apart, for the checks of keys and of arguments."""

from types import UnionType
from typing import Any, TypeAliasType, get_args


def list_options(hint: Any) -> list[Any]:
    """The members of a union, or else the hint itself. An alias is replaced by its value."""
    if isinstance(hint, TypeAliasType):
        return list_options(hint.__value__)
    if isinstance(hint, UnionType):
        return [option for member in get_args(hint) for option in list_options(member)]
    return [hint]
