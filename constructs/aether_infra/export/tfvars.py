"""Locates the assignments in a `.tfvars` file, so that one can change while the rest keeps its comments."""

import re
from collections.abc import Iterator
from typing import Final

from attrs import frozen

TOKEN: Final = re.compile(
    r"""
    (?P<comment> (?:\#|//)[^\n]* | /\*.*?\*/ )
    | <<-?(?P<marker>[\w-]+)\n .*? ^[ \t]*(?P=marker)$
    | "(?:\\.|[^"\\\n])*"
    | [\w-]+ | \S | \n
    """,
    re.VERBOSE | re.DOTALL | re.MULTILINE,
)
NESTING: Final = {"(": 1, "[": 1, "{": 1, ")": -1, "]": -1, "}": -1}


@frozen
class Assignment:
    """The position of `name = value` in a file."""

    start: int
    value_start: int
    end: int
    value: str
    """The value without comments, whitespace and trailing commas, for comparisons and messages."""


def find_assignments(text: str) -> dict[str, Assignment]:
    """Return the assignments by name, or raise `ValueError`. Terraform checks the values themselves."""
    found: dict[str, Assignment] = {}
    for statement in _split_statements(text):
        start = statement[0].start()
        line = text.count("\n", 0, start) + 1
        words = [token[0] for token in statement]
        is_closed = '"' not in words and sum(NESTING.get(word, 0) for word in words) == 0
        match words:
            case [name, *_] if name in found:
                raise ValueError(f"line {line} sets {name} a second time")
            case [name, "=", *value] if value and is_closed:
                compact = re.sub(r",\]$", "]", "".join(value))
                found[name] = Assignment(start, statement[2].start(), statement[-1].end(), compact)
            case _:
                raise ValueError(f"line {line} is not a complete `name = value`")
    return found


def find_local(text: str, name: str) -> str:
    """The lines of a generated local that has one assignment per line; empty if the HCL has none."""
    found = re.search(rf"(?ms)^ *{name} += \{{$(.*?)^ *\}}$", text)
    return found[1] if found else ""


def _split_statements(text: str) -> Iterator[list[re.Match[str]]]:
    statement: list[re.Match[str]] = []
    depth = 0
    for token in TOKEN.finditer(text):
        if token[0] != "\n" and not token["comment"]:
            statement.append(token)
            depth += NESTING.get(token[0], 0)
        elif token[0] == "\n" and statement and depth == 0:
            yield statement
            statement = []
    if statement:
        yield statement
