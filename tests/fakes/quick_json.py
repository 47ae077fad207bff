"""`json.loads` and `json.dumps` for the fake CLIs, which the tests start thousands of times.

Importing `json` takes twice as long as starting Python, because it needs `re`. These functions call its C accelerator.
"""

from _json import encode_basestring_ascii, make_encoder, make_scanner

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any


class _Settings:
    """The attributes of a default `json.JSONDecoder`."""

    strict, array_hook, object_hook, object_pairs_hook = True, None, None, None
    parse_constant, parse_float, parse_int = float, float, int


def loads(text: str) -> Any:
    """Parse JSON."""
    try:
        value, end = make_scanner(_Settings)(text, 0)
        if not text[end:].strip(" \t\r\n"):
            return value
    except StopIteration, SystemError, ValueError:  # The accelerator needs `json` to report an error.
        pass
    return __import__("json").loads(text)


def dumps(value: object) -> str:
    """Write JSON."""
    encode = make_encoder(None, None, encode_basestring_ascii, None, ": ", ", ", False, False, True)  # noqa: FBT003
    return "".join(encode(value, 0))
