"""Explains TOML syntax errors. For a common mistake, such as curly quotes, the hint shows the corrected line."""

import re
import tomllib
import unicodedata
from collections.abc import Callable, Iterator
from typing import Final

from attrs import frozen

from aether_infra.config.problems import MAX_SHOWN_CHARACTERS, show
from aether_infra.config.secret_detection import is_secret, names_secret
from aether_infra.errors import Problem

MAX_CORRECTED_CHARACTERS: Final = 500
"""Longer lines get no suggested correction, because the patterns take more than linear time."""


@frozen
class Mistake:
    """A common syntax error."""

    description: str
    """A phrase that completes "line 3 has"."""
    correct: Callable[[str], str]
    """Returns the corrected line, or the same line if it does not have this mistake."""
    advice: str
    """The hint to show if the corrected line cannot be shown."""


def _replace(pattern: str, replacement: str | Callable[[re.Match[str]], str]) -> Callable[[str], str]:
    return lambda line: re.sub(pattern, replacement, line)


def _add_quotes(line: str) -> str:
    """Quote each bare value that is neither a number nor a boolean."""

    def quote(match: re.Match[str]) -> str:
        known = re.fullmatch(r"true|false|[+-]?(?:0|[1-9][\d_]*)(?:\.\d+)?", match[2])
        return match[0] if known else f'{match[1]}"{match[2]}"'

    text = r"""([^"'\s,=\[\]{}#][^"',=\[\]{}#]*?)"""
    if "=" in line:
        return re.sub(_VALUE + text + _END, quote, line)
    return re.sub(r"^(\s*)" + text + r"(?=\s*,?\s*(?:#.*)?$)", quote, line)  # The line is a list item.


SPACES: Final = {
    code: " " if unicodedata.category(chr(code)) == "Zs" else ""
    for code in (0, 0xA0, 0xAD, 0x1680, *range(0x2000, 0x2010), 0x202F, 0x205F, 0x2060, 0x3000, 0xFEFF)
}
"""Translates unusual spaces to a plain space, and removes invisible characters."""
QUOTES: Final = {ord(character): '"' for character in "\u201c\u201d\u201e\u201f\u00ab\u00bb\uff02"} | {
    ord(character): "'" for character in "\u2018\u2019\u201a\u201b\u2039\u203a"
}
"""Translates curly quotes to straight ones."""
_VALUE: Final = r"((?:=\s*[\[{]?|(?<=.),)\s*)"
"""Matches what precedes a value."""
_END: Final = r"(?=\s*(?:[,\]}#]|$))"
"""Matches what follows a value."""
MISTAKES: Final = (
    Mistake("a no-break space or an invisible character", lambda line: line.translate(SPACES), "retype it"),
    Mistake("a Markdown code fence", _replace(r"^\s*(?:```|~~~)\s*\w*\s*$", ""), "remove it"),
    Mistake("curly quotes", lambda line: line.translate(QUOTES), "use straight quotes"),
    Mistake("a comment without #", _replace(r"(^|\s)(?://|;|--)(.*)$", r"\1#\2"), "start comments with #"),
    Mistake("a colon instead of =", _replace(r"""^(\s*[\w."'-]+)\s*:(?=.)""", r"\1 ="), "write KEY = VALUE"),
    Mistake("a key without a value", _replace(r"^[^=]*=\s*(?i:null|none|nil)?\s*(?:#.*)?$", ""), "remove it"),
    Mistake(
        "an invalid boolean",
        _replace(
            _VALUE + r"(?i:(true|yes|on)|false|no|off)" + _END,
            lambda match: match[1] + ("true" if match[2] else "false"),
        ),
        "write true or false",
    ),
    Mistake("an unescaped backslash", _replace(r""""([^"']*\\[^"']*)\"""", r"'\1'"), "use single quotes"),
    Mistake("a trailing comma or semicolon", _replace(r"[,;]\s*((?:#.*)?)$", r" \1"), "remove it"),
    Mistake(
        "an unterminated string",
        _replace(
            r"""((?:[=,]\s*[\[{]?|^)\s*)("[^"]*?|'[^']*?)(\s*[,\]}]*(?:\s+#.*)?)$""",
            lambda match: f"{match[1]}{match[2]}{match[2][0]}{match[3]}",
        ),
        "add the closing quote",
    ),
    Mistake("an unquoted string", _add_quotes, "put it in quotes"),
    Mistake("no closing bracket", _replace(r"(\[[^\]]*?)\s*$", r"\1]"), "add ] at the end"),
    Mistake(
        "no comma after a list item",
        _replace(r"""^(\s*(?:"[^"]*"|'[^']*'|[\d.]+))\s*((?:#.*)?)$""", r"\1, \2"),
        "separate items with commas",
    ),
)
"""The most specific mistakes come first."""


def explain_error(lines: list[str], reason: str) -> tuple[Problem, list[str] | None]:
    """Describe a syntax error, and return the corrected lines if there is an obvious correction."""
    error = _line_number(reason, lines)
    for number in range(error, max(error - 2, 0), -1):  # A missing comma is reported one line late.
        for mistake, corrected in _find_corrections(lines[number - 1]):
            text = [*lines[: number - 1], corrected, *lines[number:]]
            if _first_error(text) > error:
                hidden = _may_contain_secret(lines[:number]) or len(corrected) > 2 * MAX_SHOWN_CHARACTERS
                hint = mistake.advice if hidden or not corrected else f"write {corrected.strip()}"
                return Problem("", f"line {number} has {mistake.description}", hint), text
    line = lines[error - 1]
    reason = re.sub(r" \(at .*\)$", "", reason)
    if match := re.match(r"Cannot (?:declare|mutate|overwrite)[^(]*(\(.*\))?", reason):
        table = ".".join(re.findall(r"'([^']*)'", match[1] or ""))
        duplicate = f"the table [{table}]" if table else show(line.partition("=")[0].strip())[1:-1]
        hint = "put all its keys under one header" if table else "remove one of them"
        return Problem("", f"line {error} defines {duplicate} a second time", hint), None
    if line.count("{") > line.count("}"):
        message = f"line {error} has an unterminated inline table"
        return Problem("", message, "write it on one line"), None
    got = "" if _may_contain_secret(lines[:error]) else f", got {show(line.strip())}"
    return Problem("", f"line {error} is not valid TOML{got}", f"{reason[:1].lower()}{reason[1:]}"), None


def _find_corrections(line: str) -> Iterator[tuple[Mistake, str]]:
    """Yield each mistake, with the corrected line, if correcting it gives valid TOML or a valid list item."""
    if len(line) > MAX_CORRECTED_CHARACTERS:
        return
    for mistake in MISTAKES:
        corrected = mistake.correct(line)
        forms = (corrected, f"list = [{corrected}\n]", f"{corrected}\n]")
        if corrected != line and any(_first_error([form]) > 1 for form in forms):
            yield mistake, corrected


def _first_error(lines: list[str]) -> int:
    """The number of the first invalid line; one past the last line if all are valid."""
    try:
        tomllib.loads("\n".join(lines))
    except RecursionError:
        return 0
    except ValueError as error:
        return _line_number(str(error), lines)
    return len(lines) + 1


def _line_number(reason: str, lines: list[str]) -> int:
    """The number of the line that a parser error refers to."""
    if match := re.search(r"at line (\d+)", reason):
        return int(match[1])
    quotes = [number for number, line in enumerate(lines, 1) if '"""' in line or "'''" in line]
    if quotes and reason.startswith(("Unterminated", "Expected \"'''")):
        return quotes[-1]
    return max((number for number, line in enumerate(lines, 1) if line.strip()), default=1)


def _may_contain_secret(lines: list[str]) -> bool:
    """Whether the last of these lines may contain a secret."""
    table = next((line for line in reversed(lines) if line.lstrip().startswith("[")), "")
    names = re.findall(r"[\w-]+", f"{table} {lines[-1].partition('=')[0]}")
    return is_secret(lines[-1]) or any(map(names_secret, names))
