"""How Terraform JSON holds a script: as a local value with a list of lines, which a reviewer can read and compare.

Each file of the supervisor is such a value too, and the scripts that contain it have a reference as one of their lines.

Terraform joins the lines. Our own readers of a stack, such as the export and the change review, call `inline_scripts`
instead. They then see each script in the argument that uses it, as it is in the output of releases before 0.13.0.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping, Sequence
from typing import Any, Final

from aether_infra.template import MARK, escape_literal, quote_literal, split_template, unescape_literal

SUFFIX: Final = "-lines"
"""Ends the construct id of such a local value."""
DOLLAR: Final = '${"$"}'
"""Stands for a `$` that precedes a brace or a reference, in a line with references."""
_LOCAL: Final = rf"local\.([\w-]+{SUFFIX}(?:_[0-9A-F]{{8}})?)"
_START: Final = re.escape(f"${{{MARK}")
_LIST: Final = re.compile(rf'"{_START}{_LOCAL}}}"')
_TEXT: Final = re.compile(rf'{_START}join\(("\\+n"), {_LOCAL}\)}}')


class MissingScriptError(Exception):
    """A stack refers to a script that is not a list of lines in its `locals`."""


def inline_scripts(stack: Mapping[str, Any]) -> dict[str, Any]:
    """An equivalent stack in which no script is a list of lines."""
    scripts = _Scripts(stack.get("locals", {}))
    result: dict[str, Any] = scripts.inline(dict(stack))
    for name in scripts.used:
        del result["locals"][name]
    if scripts.used and not result["locals"]:
        del result["locals"]
    return result


class _Scripts:
    def __init__(self, values: Mapping[str, Any]) -> None:
        self._values = values
        self._texts: dict[str, str] = {}
        self.used: set[str] = set()

    def inline(self, value: Any) -> Any:
        match value:
            case str() if SUFFIX in value:
                if value not in self._texts:
                    self._texts[value] = self._inline_text(value)
                return self._texts[value]
            case dict():
                return {key: self.inline(each) for key, each in value.items()}
            case list():
                return [self.inline(each) for each in value]
        return value

    def _inline_text(self, text: str) -> str:
        if found := _TEXT.fullmatch(text):
            return _to_template(self._join(found))
        text = _TEXT.sub(lambda found: _quote(self._join(found)), text)
        return _LIST.sub(self._write_list, text)

    def _write_list(self, reference: re.Match[str]) -> str:
        lines = (f'"{_quote(_parse(line))}"' for line in self._read(reference[1]))
        return f"[{','.join(lines)}]"

    def _join(self, reference: re.Match[str]) -> list[str]:
        return _parse(json.loads(reference[1]).join(self._read(reference[2])))

    def _read(self, name: str) -> Sequence[str]:
        lines = self._values.get(name)
        if not isinstance(lines, list) or not all(isinstance(line, str) for line in lines):
            raise MissingScriptError(f"local.{name} is not a list of lines")
        self.used.add(name)
        return [self.inline(line) if SUFFIX in line else line for line in lines]


def _parse(template: str) -> list[str]:
    """Split escaped lines into plain text (even indexes) and references (odd indexes)."""
    parts = [""]
    for index, part in enumerate(split_template(template)):
        if index % 2 == 0:
            parts[-1] += unescape_literal(part)
        elif part == DOLLAR:
            parts[-1] += "$"
        else:
            parts += [part, ""]
    return parts


def _quote(parts: Sequence[str]) -> str:
    return "".join(part if index % 2 else quote_literal(part) for index, part in enumerate(parts))


def _to_template(parts: Sequence[str]) -> str:
    """What `escape_template` makes of such a text."""
    if len(parts) > 1 and "${" in "{".join(parts[::2]):
        return f'${{{MARK}"{_quote(parts)}"}}'
    return "".join(part if index % 2 else escape_literal(part) for index, part in enumerate(parts))
