"""Recognizes tokens, by which cdktf represents values that are unknown until apply. No other module knows their format.

A string contains `${TfToken[…]}`, a list has the only item `#{TfToken[…]}`, a map has the key `&{TfToken[…]}`, and a
number is a huge negative float. This module does not import cdktf, so the configuration can use it too.
"""

import json
import re
from collections.abc import Iterable, Mapping
from typing import Final

_BODY: Final = r"\{TfToken\[[\w:.-]+]}"
TOKEN: Final = re.compile(rf"(\${_BODY})")
"""Matches an unknown part of a string. `split` returns the tokens at the odd indexes."""
LIST_TOKEN: Final = re.compile(f"#{_BODY}")
"""Matches the item of an unknown list."""
MAP_TOKEN: Final = re.compile(f"&{_BODY}")
"""Matches the key of an unknown map."""
NUMBER_TOKEN: Final = re.compile(r"-\d\.\d+e\+29\d")
"""Matches an unknown number that was converted to a string."""
NO_TOKEN_AHEAD: Final = rf"(?!\${_BODY})"
"""A part of a regular expression that matches unless a string token starts there."""
_SMALLEST_NUMBER: Final = -1e280


def contains_token(text: str) -> bool:
    """Whether any part of a string is unknown until apply. Unlike cdktf's check, this also detects list elements."""
    return "{TfToken[" in text


def contains_unknown(*values: object) -> bool:
    """Whether any string in the values, or in their lists and dicts, is unknown until apply."""
    text = json.dumps(values, default=str)
    return bool(TOKEN.search(text) or MAP_TOKEN.search(text))


def is_unknown(collection: object) -> bool:
    """Whether a whole list or map is unknown until apply, so that Python cannot iterate over it."""
    items = collection if isinstance(collection, Mapping | list | tuple) else ()
    return any(LIST_TOKEN.match(each) or MAP_TOKEN.match(each) for each in items if isinstance(each, str))


def is_unknown_number(number: float) -> bool:
    """Whether a number is unknown until apply."""
    return number <= _SMALLEST_NUMBER


def as_reference(collection: Iterable[str]) -> str:
    """An unknown list or map as an operand of an expression, as in `f"${{[for x in {as_reference(cidrs)} : x]}}"`."""
    [token] = collection
    return f"${token[1:]}"
