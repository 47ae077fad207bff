"""Breaks the arguments of a resource into single values, for comparison."""

import gzip
import json
import re
from base64 import b64encode
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from attrs import field, frozen

from aether_infra.output.template import unescape_literal

type Path = tuple[str, ...]

ENCODED: Final = re.compile(r"(?s)\$\{(?:(jsonencode|base64encode|base64gzip)\((.*)\)|(\".*\"))}")
"""The expressions that `terraform/strings.py` writes. Their argument is JSON whose strings can contain references."""


@frozen
class Block:
    """The arguments of a resource as its stack has them."""

    arguments: Mapping[str, Any] = field(factory=dict)
    locals: Mapping[str, Any] = field(factory=dict)

    def read(self, name: str) -> Any:
        """An argument with its locals and encodings evaluated. References to resources remain."""
        return self._evaluate(self.arguments.get(name))

    def _evaluate(self, value: Any) -> Any:
        if isinstance(value, dict):
            return {name: self._evaluate(item) for name, item in value.items()}
        if isinstance(value, list):
            return list(map(self._evaluate, value))
        if not isinstance(value, str) or "${" not in value:
            return value
        if found := ENCODED.fullmatch(value):
            with suppress(ValueError):  # The argument is another kind of expression.
                return _encode(found[1], self._evaluate(json.loads(found[2] or found[3])))
        text = re.sub(r"\$\{local\.([\w-]+)}", self._insert_local, value)
        return unescape_literal(text)

    def _insert_local(self, reference: re.Match[str]) -> str:
        local = self.locals.get(reference[1])
        return str(self._evaluate(local)) if isinstance(local, str) else reference[0]


def _encode(function: str | None, value: Any) -> Any:
    if function is None:
        return value
    if function == "jsonencode":
        return json.dumps(value)
    data = str(value).encode()
    return b64encode(gzip.compress(data, 1, mtime=0) if function == "base64gzip" else data).decode()


def flatten(value: Any, path: Path = ()) -> Iterator[tuple[Path, Any]]:
    """Yield the path and value of each scalar, and of each list of scalars. Empty values are omitted.

    A string that contains JSON, such as a policy or container definitions, is opened.
    """
    value = _parse_json(value)
    if isinstance(value, dict):
        for name, item in value.items():
            yield from flatten(item, (*path, name))
    elif isinstance(value, list) and any(isinstance(each, dict) for each in value):
        for name, item in _name_blocks(value, path):
            yield from flatten(item, (*path, *name))
    elif value not in (None, "", []):
        yield path, value


def _parse_json(value: Any) -> Any:
    if isinstance(value, str) and value.startswith(("{", "[")):
        with suppress(ValueError):
            return json.loads(value)
    return value


def _name_blocks(blocks: list[Any], path: Path) -> list[tuple[Path, Any]]:
    """Identify blocks by name if they have one, so that inserting one does not change the paths of the others."""
    # The name in `metadata` is that of the Kubernetes object.
    if path[-1:] == ("metadata",) or not _have_unique_names(blocks):
        return [((str(index),) if index else (), block) for index, block in enumerate(blocks)]
    return [((block["name"],), block.get("value") or _without_name(block)) for block in blocks]


def _have_unique_names(blocks: list[Any]) -> bool:
    names = [each.get("name") if isinstance(each, dict) else None for each in blocks]
    return all(each and isinstance(each, str) for each in names) and len(set(names)) == len(names)


def _without_name(block: Mapping[str, Any]) -> dict[str, Any]:
    return {name: item for name, item in block.items() if name != "name"}
