"""Formats a stack's Terraform JSON as readable lines, for snapshots and diffs."""

import json
import re
from base64 import b64decode, b64encode
from collections.abc import Iterator, Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from hashlib import sha256
from importlib.resources import files
from pathlib import Path
from shlex import quote
from typing import Any

from aether_infra.bundle.archive import SUPERVISOR
from aether_infra.cluster.scripts import strip_comments, strip_python_comments
from aether_infra.digitalocean.constructs.user_data import exchange_script
from aether_infra.review.plan import is_summary

type Lines = dict[str, list[str]]
"""The lines of each resource, output and other block, by address."""
LINE_LENGTH = 120


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:12]


def _sources() -> dict[str, str]:
    """Map the source of each embedded script to a placeholder with its file name and digest."""
    package = Path(str(files("aether_infra")))
    paths = [
        *(path for path in package.rglob("*.sh") if SUPERVISOR not in path.parents),
        package / "cluster/quorum.py",
        package / "cluster/update_guard.py",
        package / "cluster/update_machine.py",
    ]
    exchange = exchange_script().strip()
    found = {exchange: f"<digitalocean/deployed/exchange.py, sha256 {_digest(exchange)}>"}
    for path in paths:
        # On a VM, the quorum rule takes the place of its import.
        source = path.read_text("utf-8").rpartition(" import blocking_nodes\n")[2]
        stripped = strip_python_comments(source) if path.suffix == ".py" else strip_comments(source)
        for text in (source.strip(), stripped.strip()):
            name = f"<{path.relative_to(package)}, sha256 {_digest(text)}>"
            found |= {text: name, quote(text)[1:-1]: name}
    return found


SOURCES = _sources()
SCRIPT_DIGEST = re.compile(
    r"\b(?:[0-9a-f]{64}|[0-9a-f]{32}|[0-9A-F]{32})\b|(?<=<sha256 )\w+|(?<=aether-bundle-)[0-9a-f]{12}\b"
)
"""A digest that can depend on the bundle: of the archive, of a pod's command, or of user data."""
PART_OF_BUNDLE = re.compile(r"(?<=bundle\.tar\.bz2\\\"\)), \d+, \d+")
"""The offset and length of a part in Key Vault."""
BASE64_SCRIPT = b64encode(b"#!/bin/").decode()[:8]


def decode(text: str) -> Any:
    """Decode a string that contains JSON, cloud-config or a template expression. Other strings are unescaped."""
    expression = re.fullmatch(r"(?s)\$\{(?:\w+\()?(.*?)\)?}", text)
    inner = expression[1] if expression else text
    if inner.startswith(("{", "[", '"', "#cloud-config\n")):
        with suppress(json.JSONDecodeError):  # A node's TOML settings also start with a bracket.
            value = json.loads(inner.removeprefix("#cloud-config\n"))
            return decode(value) if isinstance(value, str) else value
    if text.startswith(BASE64_SCRIPT):
        return b64decode(text).decode()
    return text.replace("$${", "${").replace("%%{", "%{")


def stack_lines(stack: Mapping[str, Any]) -> Lines:
    """Flatten a stack to `argument = value` lines. Scripts keep their line breaks."""
    found = {}
    for block, content in sorted(stack.items()):
        if block in {"data", "resource"}:
            for type_, resources in sorted(content.items()):
                for name, each in sorted(resources.items()):
                    found[f"{block} {type_}.{name}"] = list(_lines("", each))
        elif block == "locals":
            found |= {f"local.{name}": list(_lines("", each)) for name, each in sorted(content.items())}
        elif block == "output":  # The summary repeats the configuration, and has snapshots in tests/review.
            found[block] = list(_lines("", {name: content[name] for name in content if not is_summary(name)}))
        elif block == "moved":
            found[block] = sorted(f"{move['from']} -> {move['to']}" for move in content)
        else:
            found[block] = list(_lines("", content))
    return found


def hide_digests(lines: Lines) -> Lines:
    """The lines without what depends on the bundle."""
    return {
        address: [PART_OF_BUNDLE.sub(", …", SCRIPT_DIGEST.sub("…", line)) for line in each]
        for address, each in lines.items()
    }


def list_digests(lines: Lines) -> Iterator[str]:
    """The digests that `hide_digests` hides."""
    for each in lines.values():
        yield from SCRIPT_DIGEST.findall("\n".join(each))


def _lines(path: str, value: Any) -> Iterator[str]:
    """The lines of an argument, or of a whole block if the path is empty."""
    if isinstance(value, str):
        if "#cloud-config" in value:  # Any change, even of whitespace, restarts or replaces the VM.
            yield _line(path, f"<sha256 {_digest(value)}>")
        value = decode(value)
    match value:
        case dict() if value or not path:
            for key, item in sorted(value.items()):
                yield from _lines(f"{path}.{key}".removeprefix("."), item)
        case list() if any(isinstance(item, dict | list) or "\n" in str(item) for item in value):
            for index, item in _items(value):
                yield from _lines(f"{path}[{index}]", item)
        case list() if len(_line(path, value)) > LINE_LENGTH:
            yield f"{path} ="
            yield from (f"    {json.dumps(item, ensure_ascii=False)}" for item in value)
        case str() if "\n" in value:
            for source, name in SOURCES.items():
                value = value.replace(source, name)
            yield f"{path} ="
            yield from (f"    {line}".rstrip() for line in value.split("\n"))
        case _:
            yield _line(path, value)


def _line(path: str, value: Any) -> str:
    return f"{path} = {json.dumps(value, ensure_ascii=False)}".lstrip()


def _items(items: list[Any]) -> Iterator[tuple[Any, Any]]:
    """Key a list's items by name if all have one, so that an insertion changes no other line. Otherwise use indexes."""
    for name in ("path", "name", "sid"):
        if all(isinstance(item, dict) and name in item for item in items):
            return ((item[name], {key: item[key] for key in item if key != name}) for item in items)
    return iter(enumerate(items))


def format_stack(lines: Lines) -> Iterator[str]:
    """Format a whole stack."""
    for address in lines:
        yield from _resource(address, lines)


def format_diff(lines: Lines, other: Lines) -> Iterator[str]:
    """Format the differences between two stacks, with `+` and `-` before addresses and lines."""
    before: list[str] = []
    for address in sorted({*lines, *other}, key=_rank):
        if address not in lines:
            yield f"- {address}"
        elif address not in other:
            yield from (f"+ {line}" for line in _resource(address, lines))
        elif lines[address] != other[address]:
            changes = list(_changes(other[address], lines[address]))
            yield f"  {address}{', same changes as above' if changes == before else ''}"
            yield from () if changes == before else (f"  {line}" for line in changes)
            before = changes


def _rank(address: str) -> tuple[bool, bool, str]:
    """Resources come first, because the other blocks mostly follow from them. Previous addresses come last."""
    return address in {"moved", "removed"}, not address.startswith("resource "), address


def _resource(address: str, lines: Lines) -> Iterator[str]:
    """Format a resource, as a diff from the previous one if they are similar, as two core nodes are."""
    content, type_ = lines[address], address.partition(".")[0]
    before = max((each for each in lines if each < address and each.startswith(f"{type_}.")), default="")
    changes = list(_changes(lines[before], content)) if before else content
    if len(changes) < len(content) / 2:
        yield f"{address}, differences from the previous one"
        yield from changes
    else:
        yield address
        yield from (f"  {line}" for line in content)


def _changes(old: list[str], new: list[str]) -> Iterator[str]:
    for tag, old_start, old_end, start, end in SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if tag != "equal":
            yield from (f"- {line}" for line in old[old_start:old_end])
            yield from (f"+ {line}" for line in new[start:end])
