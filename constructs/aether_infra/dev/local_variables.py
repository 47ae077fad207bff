"""Read the variables of `--env` and `--env-file`. Any value may be a secret, so no message quotes one."""

import io
import os
import re
from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from dotenv.parser import Original, parse_stream
from dotenv.variables import Atom, Literal, Variable, parse_variables

from aether_infra.cluster.node_settings import RESERVED_VARIABLES
from aether_infra.config.checks import VARIABLE_NAME
from aether_infra.config.syntax import read_text
from aether_infra.dev.jdk import JAVA_VARIABLES
from aether_infra.dev.launch import OWN_VARIABLES
from aether_infra.errors import ConfigError, Problem
from aether_infra.messages.progress import report

OPTION: Final = "--env"
FILE_OPTION: Final = "--env-file"
RESERVED: Final = frozenset({*RESERVED_VARIABLES, *JAVA_VARIABLES, *OWN_VARIABLES})
SETTINGS_PREFIX: Final = "AETHER_"
"""Such a variable overrides a setting of the node, such as the host of its database (Main.java)."""
TYPOGRAPHIC_QUOTES: Final = re.compile(r"[\u2018\u201c\u201e]")
"""Some editors write these instead of straight quotes. They would become a part of the value."""
MAX_BYTES: Final = 128 * 1024
"""The limit of Linux for one variable: see MAX_ARG_STRLEN in execve(2)."""


def read_variables(
    files: Sequence[Path], assignments: Sequence[str]
) -> tuple[dict[str, str], list[ConfigError]]:
    """Return the variables, and an error for each invalid source. The last value counts, and the files come first."""
    options: dict[str, str] = {}
    option_problems = [*_add_assignments(options, assignments)]
    variables: dict[str, str] = {}
    errors = []
    for path in files:
        try:
            problems = [*_add_file(variables, path, options)]
        except ConfigError as error:
            problems = [*error.problems]
        if problems:
            errors.append(ConfigError(problems, str(path)))
    if option_problems:
        errors.append(ConfigError(option_problems, OPTION))
    return variables | options, errors


def can_set(name: str) -> bool:
    """Whether a variable leaves the node's own settings as they are."""
    return name not in RESERVED and not name.startswith(SETTINGS_PREFIX)


def _add_file(variables: dict[str, str], path: Path, options: Mapping[str, str]) -> Iterator[Problem]:
    """`dotenv_values` would skip an invalid line, and expand in single quotes, so this calls the library's parsers."""
    own: dict[str, str] = {}
    known = ChainMap(dict(options), own, variables)
    text = read_text(path)
    for binding in parse_stream(io.StringIO(text, newline=None)):
        place = f"line {_find_line(binding.original)}"
        if binding.key and binding.value is not None:
            written = binding.original.string.partition("=")[2].lstrip()
            value = binding.value
            if not written.startswith("'"):
                atoms = list(parse_variables(value))
                yield from _check_references(place, atoms, known)
                # `_check` rejects a value of this length. Without a limit, a few lines could fill the memory.
                value = "".join(each.resolve(known) for each in atoms)[:MAX_BYTES]
            yield from _check(place, binding.key, value)
            if TYPOGRAPHIC_QUOTES.match(written):
                yield Problem(place, "has a typographic quote before its value", "use straight quotes")
            if own.setdefault(binding.key, value) != value:
                yield Problem(place, "gives another value to the variable of an earlier line", "remove one")
        elif binding.key or binding.error:
            hint = "close each quote, and quote a value that has several lines"
            yield Problem(place, "is not NAME=VALUE", hint)
    if not text.strip():
        report(f"note: {path} is empty")
    variables |= own


def _check_references(place: str, atoms: Sequence[Atom], known: Mapping[str, str]) -> Iterator[Problem]:
    """A message does not name the variable, because `${` can be part of a password."""
    keep = "to keep the text, put the value in single quotes"
    references = [each for each in atoms if isinstance(each, Variable)]
    texts = [each.value for each in atoms if isinstance(each, Literal)]
    texts += [each.default for each in references if each.default]
    is_valid = all(re.fullmatch(VARIABLE_NAME, each.name) for each in references)
    if not is_valid or any("${" in each for each in texts):
        yield Problem(place, "has an invalid reference", f"write ${{NAME}} or ${{NAME:-DEFAULT}}; {keep}")
    elif any(each.name not in known and each.default is None for each in references):
        hint = f"set it in an earlier line or file, or with {OPTION}; {keep}"
        yield Problem(place, "refers to a variable that has no value", hint)


def _find_line(original: Original) -> int:
    """The parser counts the empty lines before a variable as its beginning."""
    return original.line + original.string.removesuffix(original.string.lstrip()).count("\n")


def _add_assignments(variables: dict[str, str], assignments: Sequence[str]) -> Iterator[Problem]:
    for number, assignment in enumerate(assignments, 1):
        place = f"variable {number}"
        name, has_value, value = assignment.partition("=")
        if has_value or name in os.environ:
            variables[name] = value if has_value else os.environ[name]
            yield from _check(place, name, variables[name])
        else:
            yield Problem(place, "is not set in your environment", "export it, or write NAME=VALUE")


def _check(place: str, name: str, value: str) -> Iterator[Problem]:
    if not re.fullmatch(VARIABLE_NAME, name):
        yield Problem(place, "has an invalid name", "use letters, digits and _, and no digit first")
    elif not can_set(name):
        hint = "remove it; dev has options for the keys, the database and a debugger"
        yield Problem(place, f"sets {name}, which is reserved for the node", hint)
    elif len(f"{name}={value}".encode(errors="surrogateescape")) >= MAX_BYTES:
        yield Problem(place, f"gives {name} more than {MAX_BYTES // 1024} KiB", "pass the path of a file")
