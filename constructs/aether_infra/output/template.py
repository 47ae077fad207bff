"""Parses and quotes Terraform string templates, in which `${…}` and `%{…}` are interpolated and `$${` means `${`."""

import json
import re
from typing import Any, Final

START: Final = re.compile(r"\$\$?\{|%%?\{")
QUOTED_LITERAL: Final = re.compile(r'(?:[^"\\$%]+|\\.)+', re.DOTALL)
ESCAPES: Final = {"\\": "\\\\", '"': '\\"', "\n": "\\n", "\r": "\\r", "\t": "\\t"}
"""The backslash comes first, so that it is not escaped again in the others."""
CHARACTERS: Final = {"n": "\n", "r": "\r", "t": "\t"}


def split_template(text: str) -> list[str]:
    """Split a template into literal parts (even indexes) and interpolations (odd indexes)."""
    parts = []
    literal_start = index = 0
    while match := START.search(text, index):
        index = match.end()
        if len(match[0]) == len("${"):
            index = end_of_expression(text, index)
            parts += [text[literal_start : match.start()], text[match.start() : index]]
            literal_start = index
    return [*parts, text[literal_start:]]


def end_of_expression(text: str, index: int) -> int:
    """The index after the closing brace of the expression that starts at `index`."""
    while index < len(text) and text[index] != "}":
        if text[index] == '"':
            index = end_of_quotes(text, index)
        elif text[index] == "{":
            index = end_of_expression(text, index + 1)
        else:
            index += 1
    return index + 1


def end_of_quotes(text: str, index: int) -> int:
    """The index after the closing quote of the template whose opening quote is at `index`."""
    index += 1
    while index < len(text) and text[index] != '"':
        if literal := QUOTED_LITERAL.match(text, index):
            index = literal.end()
        elif match := START.match(text, index):
            index = match.end() if len(match[0]) > len("${") else end_of_expression(text, match.end())
        else:
            index += 1
    return index + 1


def jsonencode(value: Any) -> str:
    """Encode a value exactly as Terraform's `jsonencode` does."""
    text = json.dumps(value, sort_keys=True, ensure_ascii=False, separators=(",", ":"))
    # These characters can only occur inside strings.
    return _escape_as_unicode("[<>&\u2028\u2029]", text)


def escape_literal(text: str) -> str:
    """Escape plain text for a template."""
    return text.replace("${", "$${").replace("%{", "%%{")


def unescape_literal(text: str) -> str:
    """The plain text of a template's literal part."""
    return text.replace("$${", "${").replace("%%{", "%{")


def quote(text: str) -> str:
    """Escape the literal part of a template for use between quotes."""
    for character, escape in ESCAPES.items():
        text = text.replace(character, escape)
    return _escape_as_unicode(r"[\x00-\x1f]", text)


def _escape_as_unicode(pattern: str, text: str) -> str:
    return re.sub(pattern, lambda found: f"\\u{ord(found[0]):04x}", text)


def quote_literal(text: str) -> str:
    """Escape plain text for a quoted template, including a trailing `$` or `%` that a reference may follow."""
    return _escape_as_unicode(r"[$%](?![^{])", quote(text))


def unquote(text: str) -> str:
    """Convert the content of a quoted template to a plain template. This is the inverse of `quote`."""
    parts = split_template(text)
    parts[::2] = [re.sub(r"\\(?:u([0-9a-f]{4})|(.))", _character, part) for part in parts[::2]]
    for index, part in enumerate(parts[:-1]):
        if index % 2 == 0 and part.endswith(("$", "%")):  # it would otherwise escape the next interpolation
            parts[index] = f'{part[:-1]}${{"{part[-1]}"}}'
    return "".join(parts)


def _character(escape: re.Match[str]) -> str:
    if escape[2]:
        return CHARACTERS.get(escape[2], escape[2])
    character = chr(int(escape[1], 16))
    is_brace = escape.string.startswith("{", escape.end())
    return character * 2 if is_brace and character in "$%" else character
