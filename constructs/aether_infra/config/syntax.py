"""Reads and parses TOML files in any Unicode encoding and with any line ending: Windows tools often write UTF-16."""

import json
import re
import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any, Final

from aether_infra.config.problems import Number, walk
from aether_infra.config.syntax_errors import explain_error
from aether_infra.errors import ConfigError, Problem

STANDARD_INPUT: Final = Path("/dev/stdin")
"""The name under which `read_text` reads standard input, even on Windows, which has no such file."""
MAX_BYTES: Final = 256 * 1024
"""Maximum size of a file."""
MAX_DEPTH: Final = 30
"""Maximum nesting depth of tables and lists."""
MAX_BITS: Final = 4096
"""Maximum size of an integer. Python refuses to print much larger ones."""
MAX_MISTAKES: Final = 20
"""Maximum number of syntax errors that are reported at once."""
_TOO_LARGE: Final = Problem("", f"is larger than {MAX_BYTES // 1024} KiB", "is it the right file?")
TOO_DEEP: Final = Problem("", f"is nested more than {MAX_DEPTH} levels deep")


def read_text(path: str | Path) -> str:
    """Read and decode a file.

    Raises:
        ConfigError: the file cannot be read, is too large, or is not text.
    """
    try:
        with open(0, "rb", closefd=False) if Path(path) == STANDARD_INPUT else Path(path).open("rb") as file:
            data = file.read(MAX_BYTES + 1)
    except (OSError, ValueError) as error:
        reason = error.strerror if isinstance(error, OSError) and error.strerror else str(error)
        raise ConfigError([Problem("", f"cannot be read: {reason.lower()}")], str(path)) from None
    if len(data) > MAX_BYTES:
        raise ConfigError([_TOO_LARGE], str(path))
    try:
        text = data.decode(json.detect_encoding(data))
    except UnicodeDecodeError as error:
        line = data[: error.start].count(b"\n") + 1
        message = f"is not valid UTF-8: line {line} contains the byte 0x{data[error.start]:02x}"
        raise ConfigError([Problem("", message, "save it as UTF-8")], str(path)) from None
    if "\0" in text:
        message = f"switches to UTF-16 at line {text[: text.index(chr(0))].count(chr(10)) + 1}"
        hint = "PowerShell's >> appends UTF-16: save the file as UTF-8"
        raise ConfigError([Problem("", message, hint)], str(path))
    return text


def parse(text: str) -> tuple[dict[str, Any], list[Problem]]:
    """Parse TOML and return its tables and syntax errors. Obvious mistakes are corrected, so validation can continue.

    Raises:
        ConfigError: a syntax error has no obvious correction, or a limit is exceeded.
    """
    if len(text) > MAX_BYTES:
        raise ConfigError([_TOO_LARGE])
    if re.search(r"""(?m)^[ \t\[]*(?:[\w"'-]+\.){1000}""", text):  # The parser would take minutes.
        raise ConfigError([TOO_DEEP])
    lines = text.replace("\r\n", "\n").replace("\r", "\n").split("\n")
    problems: list[Problem] = []
    while True:
        try:
            tables = tomllib.loads("\n".join(lines), parse_float=Number)
        except RecursionError:
            raise ConfigError([*problems, TOO_DEEP]) from None
        except ValueError as error:
            problem, corrected = explain_error(lines, str(error))
            problems.append(problem)
            if corrected is None or len(problems) == MAX_MISTAKES:
                raise ConfigError(problems) from None
            lines = corrected
        else:
            if exceeded := list(_check_limits(tables)):
                raise ConfigError([*problems, *exceeded])
            return tables, problems


def _check_limits(tables: dict[str, Any]) -> Iterator[Problem]:
    level: list[Any] = [tables]
    for _ in range(MAX_DEPTH):  # Recursion could exceed Python's own limit.
        items = [each for item in level for each in (item.values() if isinstance(item, dict) else item)]
        level = [item for item in items if isinstance(item, dict | list)]
    if level:
        yield TOO_DEEP
        return
    for path, value in walk(tables, ""):
        if isinstance(value, int) and value.bit_length() > MAX_BITS:
            yield Problem(path, "is too large for an integer", "put it in quotes")
