"""Matches values against type hints, and explains a mismatch."""

import inspect
from collections.abc import Collection, Iterable, Mapping
from types import NoneType
from typing import Any, Final, Literal, get_args, get_origin

from constructs import Construct

from aether_infra.cluster.tokens import contains_token
from aether_infra.config.problems import join_words
from aether_infra.config.type_options import list_options

SCALARS: Final = {bool: "True or False", int: "an integer", float: "a number", str: "a string"}


def matches(value: Any, hint: Any) -> bool:
    """Whether a value has the type of a hint. A hint that cannot be checked accepts everything."""
    return any(_matches_option(value, option) for option in list_options(hint))


def describe(hint: Any) -> str:
    """A hint in words, such as `a string or a list of strings`."""
    words: list[str] = []
    for option in list_options(hint):
        if get_origin(option) is Literal:
            words += map(repr, get_args(option))
        elif option is not NoneType:
            words.append(_describe_type(option))
    return join_words(words, "or")


def advise(value: Any, hint: Any) -> str:
    """How to correct a value that does not match a hint; empty if there is no advice."""
    expected = list_options(hint)[0]
    if hasattr(value, "resolve") and hasattr(value, "creation_stack"):
        if expected is bool:
            return "It decides which resources exist, so it must be known at synthesis"
        return "Convert the reference with Token.as_string, Token.as_list, Token.as_string_map or Token.as_number"
    if any(isinstance(each, Construct) for each in find_wrong_entries(value, hint).values()):
        return "Pass an attribute of the resource, such as its arn or id"
    if isinstance(value, str | Construct) and matches([value], hint):
        return "Put it in a list"
    if isinstance(value, str) and expected in {bool, int}:
        return "Remove the quotes"
    # A class that wraps existing infrastructure, such as `ExistingNetwork`, says how to use it.
    return next((each._USAGE for each in list_options(hint) if hasattr(each, "_USAGE")), "")  # noqa: SLF001


def find_wrong_entries(value: Any, hint: Any) -> dict[Any, Any]:
    """The entries of a dict that do not match a hint for a dict; empty for any other value or hint."""
    expected = list_options(hint)[0]
    if not isinstance(value, Mapping) or get_origin(expected) not in {Mapping, dict}:
        return {}
    item_hint = get_args(expected)[1]
    return {key: each for key, each in value.items() if each is not None and not matches(each, item_hint)}


def _matches_option(value: Any, hint: Any) -> bool:
    origin = get_origin(hint)
    if origin is Literal:
        return value in get_args(hint) or (isinstance(value, str) and contains_token(value))
    if origin in {Mapping, dict}:
        return _matches_mapping(value, get_args(hint)[1])
    if origin is tuple:
        return _matches_list(value, Any)
    if isinstance(origin, type) and issubclass(origin, Iterable):
        return _matches_list(value, get_args(hint)[0])
    if hint in {int, float}:
        return _matches_number(value, hint)
    return _matches_class(value, hint)


def _matches_mapping(value: Any, item_hint: Any) -> bool:
    if not isinstance(value, Mapping):
        return False
    return all(each is None or matches(each, item_hint) for each in value.values())


def _matches_list(value: Any, item_hint: Any) -> bool:
    if isinstance(value, str | Mapping):
        return False
    if isinstance(value, Collection):
        return all(matches(each, item_hint) for each in value)
    return isinstance(value, Iterable)  # Checking the items would consume them.


def _matches_number(value: Any, hint: type) -> bool:
    # cdktf returns every number as a float, including the ones that represent unknown numbers.
    if isinstance(value, float):
        return hint is float or value.is_integer()
    return type(value) is int


def _matches_class(value: Any, hint: Any) -> bool:
    if hint in {bool, str, NoneType} or _is_own_class(hint):
        return isinstance(value, hint)
    # Users often pass a data source instead of a resource, so any construct matches a provider's class.
    if inspect.isclass(hint) and Construct in hint.__mro__:
        return isinstance(value, Construct)
    return True


def _is_own_class(hint: Any) -> bool:
    own = inspect.isclass(hint) and hint.__module__.startswith("aether_infra.")
    return own and not getattr(hint, "_is_protocol", False) and not issubclass(hint, dict)


def _describe_type(hint: Any) -> str:
    origin = get_origin(hint)
    if origin in {Mapping, dict}:
        return "a dict of strings" if get_args(hint)[1] is str else "a dict"
    if origin:
        return "a list of strings" if get_args(hint)[0] is str else "a list"
    article = "an" if hint.__name__[0] in "AEIOU" else "a"
    return SCALARS.get(hint) or f"{article} {hint.__name__}"
