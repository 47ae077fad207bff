"""Helpers for validation messages: formatting values and key paths, and suggesting corrections."""

import json
import re
from collections.abc import Iterable, Iterator, Sequence
from typing import Any, Final

from aether_infra.config.secret_detection import is_secret, names_secret
from aether_infra.errors import Problem
from aether_infra.messages.wording import Phrase, Text

MAX_SHOWN_CHARACTERS: Final = 80
CLOSE_MATCH: Final = 0.75
"""Minimum similarity for a suggestion where unknown names are allowed, and may be intentional."""
SYNONYMS: Final = {"aarch64": "arm64", "ecs": "fargate"} | dict.fromkeys(("amd64", "x64", "x86-64"), "x86_64")
"""Other tools' names for our values, for which the closest match would be the wrong suggestion."""


class Number(float):
    """A float that remembers its source text, so that a message shows the version 1.30 and not 1.3."""

    def __init__(self, text: str) -> None:
        self.text = text


def show(value: object) -> str:
    """Format a value for a message: TOML syntax, secrets redacted, and truncated to one line."""
    if isinstance(value, dict):
        return "a table"
    if isinstance(value, list | tuple):
        return f"a list of {len(value)}"
    if not isinstance(value, str | bool | int):
        return str(getattr(value, "text", value))
    if isinstance(value, str) and is_secret(value):
        return "a secret"
    text = json.dumps(value, ensure_ascii=isinstance(value, str) and not value.isprintable())
    text = text.replace("\x7f", "\\u007f")
    return text if len(text) <= MAX_SHOWN_CHARACTERS else f"{text[:MAX_SHOWN_CHARACTERS]}…"


def join_words(values: Iterable[object], word: str = "or") -> str:
    """Join values as in `1, 2 or 3`."""
    *others, last = map(str, values)
    return f"{', '.join(others)} {word} {last}" if others else last


def suggest(value: object, known: Sequence[str], cutoff: float = 0.6) -> str:
    """A "did you mean" hint with the closest known value; empty if none is close."""
    from difflib import get_close_matches  # noqa: PLC0415 - only needed for messages

    if not isinstance(value, str):
        return ""
    by_lower_case = {word.lower(): word for word in known}
    synonym = SYNONYMS.get(value.lower())
    similar = get_close_matches(value.lower(), by_lower_case, 1, cutoff)
    found = [synonym] if synonym in by_lower_case else similar
    return f"did you mean {show(by_lower_case[found[0]])}?" if found else ""


def join_path(path: str, key: str | int) -> str:
    """The path of a key or list item, such as `cloud.tags."Cost Center"` or `cloud.aws.allowed_cidrs[1]`."""
    if isinstance(key, int):
        return f"{path}[{key}]"
    name = key if re.fullmatch(r"[A-Za-z0-9_-]+", key) else show(key)
    return f"{path}.{name}" if path else name


def split_path(path: str) -> list[str]:
    """Split the path of a key into names. A name that contains dots must be quoted."""
    return [name.strip('"') for name in re.findall(r'"[^"]*"|[^.]+', path)]


def walk(value: Any, path: str) -> Iterator[tuple[str, Any]]:
    """Yield the path and value of a value and of everything nested in it."""
    yield path, value
    if isinstance(value, dict | list | tuple):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from walk(item, join_path(path, key))


def find_secrets(value: Any, path: str, hint: str, *, secret: bool = False) -> Iterator[Problem]:
    """Yield a problem for each secret in a value. References such as `${env:NAME}` are allowed.

    `hint` says where the secret belongs, and `secret` is true if the key's name implies a secret.
    """
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from find_secrets(item, join_path(path, key), hint, secret=secret or names_secret(str(key)))
    elif isinstance(value, str) and value and "${env:" not in value and (secret or is_secret(value)):
        place = Phrase(file="this file", construct="the stack")
        yield Problem(path, Text("is a secret and must not be stored in ", place), hint)
