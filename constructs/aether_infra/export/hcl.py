"""Converts Terraform JSON to readable HCL."""

import json
import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any, Final

from attrs import define

from aether_infra.output.template import (
    end_of_quotes,
    jsonencode,
    quote,
    split_template,
    unescape_literal,
    unquote,
)

MAX_WIDTH: Final = 100
MIN_FILE_LINES: Final = 5
NAME: Final = re.compile(r"(?!for$)[A-Za-z_][\w-]*")
REFERENCES: Final = frozenset({"depends_on", "ignore_changes", "provider", "replace_triggered_by"})
"""Meta-arguments whose values are unquoted references."""
META_BLOCKS: Final = frozenset({"connection", "lifecycle", "postcondition", "precondition"})


class Expression(str):
    """HCL that is written verbatim."""

    __slots__ = ()


@define
class Writer:
    """Writes values and blocks as HCL.

    Args:
        blocks: the paths of all nested blocks, such as `("resource", "aws_lb", "access_logs")`. In JSON, blocks look
            the same as object attributes.
        name_file: receives a long multiline string, and returns the name of the file that will contain it.
        complete: receives any value and its HCL, and returns the HCL to write.
    """

    blocks: frozenset[tuple[str, ...]]
    name_file: Callable[[str], str]
    complete: Callable[[Any, str], str] = lambda _, text: text

    def block(
        self, header: str, path: tuple[str, ...], arguments: Mapping[str, Any], *, comment: str = ""
    ) -> str:
        """Write a block. `header` is its type and labels, and `path` has the format of the paths in `blocks`."""
        start = f"{header} {{ # {comment}" if comment else f"{header} {{"
        return "\n".join([start, *self._lines(path, arguments), "}"])

    def _lines(self, path: tuple[str, ...], arguments: Mapping[str, Any]) -> Iterator[str]:
        for name, value in arguments.items():
            # Our Kubernetes resources have no schema, so an empty list may be one of blocks, which HCL cannot write.
            is_omitted = value == [] and path[1].startswith("kubernetes_")
            if name != "//" and not is_omitted:
                yield from self._argument(path, name, value)

    def _argument(self, path: tuple[str, ...], name: str, value: Any) -> Iterator[str]:
        """Yield the lines or the blocks that one key of a block's JSON stands for."""
        inner = path[2:]
        allows_meta_arguments = inner in {(), ("lifecycle",)}
        is_block = (*path, name) in self.blocks or (allows_meta_arguments and name in META_BLOCKS)
        if is_block and name != "dynamic" and (blocks := _list_blocks(value)):
            yield from (self.block(name, (*path, name), each) for each in blocks)
        elif (allows_meta_arguments and name in REFERENCES) or (*inner, name) == ("provisioner", "when"):
            yield f"{name} = {_write_references(value)}"
        else:
            yield from self._labeled_blocks(path, name, value) or [self._assignment(name, value)]

    def _assignment(self, name: str, value: Any) -> str:
        return f"{name} = {self.value(value)}"

    def _labeled_blocks(self, path: tuple[str, ...], name: str, value: Any) -> list[str]:
        """The provisioners or dynamic blocks in a value; empty for any other argument."""
        if name == "provisioner" and not path[2:]:
            provisioners = (pair for each in _list_blocks(value) for pair in each.items())
            return [self.block(f'provisioner "{type_}"', (*path, name), each) for type_, each in provisioners]
        if name == "dynamic":
            blocks = (pair for each in _list_blocks(value) for pair in each.items())
            return [self._dynamic_block(path, label, each) for label, each in blocks]
        return []

    def _dynamic_block(self, path: tuple[str, ...], label: str, block: Mapping[str, Any]) -> str:
        settings = {name: value for name, value in block.items() if name != "content"}
        content = self.block("content", (*path, label), block["content"])
        return "\n".join(
            [f'dynamic "{label}" {{', *self._lines((*path, "dynamic"), settings), "", content, "}"]
        )

    def value(self, value: Any) -> str:
        """Write a value."""
        match value:
            case Expression():
                return value
            case str():
                text = self._text(value)
            case Mapping():
                pairs = [f"{self._key(name)} = {self.value(item)}" for name, item in value.items()]
                text = _write_collection("{", "}", pairs)
            case list() | tuple():
                text = _write_collection("[", "]", [self.value(item) for item in value])
            case _:
                text = json.dumps(value)
        return self.complete(value, text)

    def _key(self, name: str) -> str:
        if NAME.fullmatch(name):
            return name
        expression = _find_sole_expression(name)
        return self._quote(name) if expression is None else f"({self._expression(expression)})"

    def _text(self, text: str) -> str:
        if (expression := _find_sole_expression(text)) is not None:
            return self._expression(expression)
        if text.count("\n") >= MIN_FILE_LINES and len(split_template(text)) == 1:
            content = unescape_literal(text)
            return f'file("${{path.module}}/{self.name_file(content)}")'
        if text.startswith(("{", "[")) and (value := _parse_json(text)) is not None:
            return f"jsonencode({self.value(value)})"
        return self._quote(text)

    def _quote(self, text: str) -> str:
        parts = split_template(text)
        parts[::2] = map(quote, parts[::2])
        parts[1::2] = [f"{part[:2]}{self._expression(part[2:-1])}}}" for part in parts[1::2]]
        return f'"{"".join(parts)}"'

    def _expression(self, text: str) -> str:
        """Write an expression, formatting its string literals like any other string."""
        if text.startswith("jsonencode("):
            value, end = _parse_value(text, len("jsonencode("))
            if text[end:] == ")":
                return f"jsonencode({self.value(value)})"
        parts = []
        index = 0
        while (start := text.find('"', index)) >= 0:
            end = end_of_quotes(text, start)
            is_name = re.match(r"\s*(?::|=(?!=))|\]", text[end:])
            quoted = text[start:end]
            parts += [text[index:start], quoted if is_name else self.value(unquote(quoted[1:-1]))]
            index = end
        return "".join([*parts, text[index:]])


def _find_sole_expression(template: str) -> str | None:
    """The expression of a template that consists of one interpolation."""
    match split_template(template):
        case ["", interpolation, ""] if interpolation.startswith("$"):
            return interpolation[2:-1]
    return None


def _write_collection(start: str, end: str, items: Sequence[str]) -> str:
    space = " " if start == "{" and items else ""
    short = f"{start}{space}{', '.join(items)}{space}{end}"
    if len(short) < MAX_WIDTH and "\n" not in short:
        return short
    comma = "," if start == "[" else ""
    return "\n".join([start, *(f"{item}{comma}" for item in items), end])


def _list_blocks(value: Any) -> list[Mapping[str, Any]]:
    """The blocks that a value stands for; empty if it is an expression or an empty list."""
    items = value if isinstance(value, list) else [value]
    return items if all(isinstance(each, Mapping) for each in items) else []


def _write_references(value: list[str] | str) -> str:
    if isinstance(value, list):
        return _write_collection("[", "]", list(map(_write_references, value)))
    return re.sub(r"^\$\{|\}$", "", value)


def _parse_json(text: str) -> Any:
    """Parse a JSON string if `jsonencode` would reproduce it exactly. Otherwise return None."""
    try:  # reject fractions, which Terraform formats differently
        value = json.loads(text, parse_float=int, parse_constant=int)
    except ValueError:
        return None
    return value if text == jsonencode(value) else None


def _parse_value(text: str, index: int) -> tuple[Any, int]:
    """Parse the JSON-style value at an index of an expression. Returns it and the index after it."""
    if text[index] == '"':
        end = end_of_quotes(text, index)
        return unquote(text[index + 1 : end - 1]), end
    if text[index] == "[":
        items = []
        index += 1
        while text[index] != "]":
            item, index = _parse_value(text, index)
            items.append(item)
            index = _skip_comma(text, index)
        return items, index + 1
    if text[index] == "{":
        names = {}
        index += 1
        while text[index] != "}":
            name, index = _parse_value(text, index)
            names[name], index = _parse_value(text, index + 1)
            index = _skip_comma(text, index)
        return names, index + 1
    end = next(end for end in range(index, len(text)) if text[end] in ",]})")
    return Expression(text[index:end]), end


def _skip_comma(text: str, index: int) -> int:
    return index + 1 if text[index] == "," else index
