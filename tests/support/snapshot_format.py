"""Formats a stack's Terraform JSON as readable lines, for snapshots and diffs."""

from __future__ import annotations

import json
import re
from base64 import b64decode, b64encode
from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from difflib import SequenceMatcher
from functools import cache
from hashlib import sha256
from importlib.resources import files
from itertools import product
from pathlib import Path
from shlex import quote
from typing import Any

from launchers import read_supervisor

from aether_infra.cluster.api_keys import insert_key_list
from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.releases import RELEASES
from aether_infra.cluster.repairs import AGENT, ARCHIVES, SERVICE, digest_archive, embed_repairs
from aether_infra.cluster.scripts import strip_comments, strip_python_comments
from aether_infra.cluster.start_command import supervisor_source
from aether_infra.compat.frozen_scripts import PREVIOUS, read_frozen_scripts
from aether_infra.digitalocean.constructs.user_data import exchange_script
from aether_infra.export.script_files import SUPERVISOR_MARK
from aether_infra.review.plan import is_summary

Lines = dict[str, list[str]]
"""The lines of each resource, output and other block, by address."""
LINE_LENGTH = 120


def _digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()[:12]


@cache
def _supervisors() -> dict[str, str]:
    """Map each supervisor to a placeholder. The diff of its source shows a reviewer what changes."""
    found = {}
    for release, limit, is_pod in product(RELEASES, (None, 1), (True, False)):
        cluster = AetherCluster(name="aether", release=release, max_concurrent_requests=limit, repairs=False)
        purpose = "with HAProxy" if limit else f"for the API of Aether {release.dialect.name}"
        source = supervisor_source(cluster, on_kubernetes=is_pod)
        found[source] = f"<supervisor of core nodes, {purpose}>"
    for limit in (None, 1):
        cluster = AetherCluster(
            name="aether", worker_mode="standalone", max_concurrent_requests=limit, repairs=False
        )
        suffix = ", with HAProxy" if limit else ""
        found[supervisor_source(cluster, "worker")] = f"<supervisor of standalone workers{suffix}>"
    found |= {
        embed_repairs(source, is_argument=is_argument): f"{name} with the repairs"
        for source, name in found.items()
        for is_argument in (False, True)
    }
    for name, source in read_frozen_scripts(PREVIOUS).items():
        if SUPERVISOR_MARK in source:
            found[source] = f"<{name} of {PREVIOUS}>"
    return found | {each.encode(): f"<the {each.name}>" for each in ARCHIVES}


def _sources() -> dict[str, str]:
    """Map the source of each embedded script to a placeholder with its file name and digest."""
    package = Path(str(files("aether_infra")))
    paths = [
        *package.rglob("*.sh"),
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
        for text in (insert_key_list(each).strip() for each in (source, stripped)):
            name = f"<{path.relative_to(package)}, sha256 {_digest(text)}>"
            found |= {text: name, quote(text)[1:-1]: name}
    return found


SOURCES = _sources()
ESCAPED_SUPERVISOR = re.compile(
    r"(?s)AETHER_INFRA_(?:WEB_|SERVICE_)?REPAIRS=[\w+/=]+|AETHER_INFRA_ENVIRONMENT=.*?/supervisor\.sh"
)
SCRIPT_DIGEST = re.compile(r'(?<=")[0-9a-f]{64}\b|(?<=<sha256 )\w+|(?:(?<=\.sh )|(?<=-q \^))[0-9a-f]{16}\b')
"""A digest that can depend on the supervisor: of a pod's command, of user data, or of a stored script."""
BASE64_SCRIPT = b64encode(b"#!/bin/").decode()[:8]


def decode(text: str) -> Any:
    """Decode a string that contains JSON, cloud-config or a template expression. Other strings are unescaped."""
    expression = re.fullmatch(r"(?s)\$\{/\*}\*/(?:\w+\()?(.*?)\)?}", text)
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
    """The lines without what `list_digests` finds."""
    return {address: [SCRIPT_DIGEST.sub("…", line) for line in each] for address, each in lines.items()}


def list_digests(lines: Lines) -> Iterator[str]:
    """A line for each block that has digests of scripts."""
    for address, each in lines.items():
        if digests := SCRIPT_DIGEST.findall("\n".join(each)):
            yield " ".join([address, *(digest[:12] for digest in digests)])


def list_supervisors() -> list[str]:
    """A line for each placeholder, with one digest for all of its variants."""
    sources = defaultdict(str)
    for source, name in _supervisors().items():
        sources[name] += source
    return [f"{name} {_digest(source)}" for name, source in sorted(sources.items())]


def _name_supervisor(value: Any) -> Any:
    if not isinstance(value, str):
        return value
    if value.startswith("inflate() {"):
        return f"launcher of {_supervisors()[read_supervisor(value)]}"
    if name := _supervisors().get(value):
        return name
    if len(value) > LINE_LENGTH and AGENT.encode().startswith(value):
        return "<the head of the repairs>"
    if value.startswith(f"${AGENT.variable}'"):
        return "<the tail of the repairs>"
    value = re.sub(r"(?<=repairs-head-)[0-9a-f]{40}", "<digest>", value)
    for archive in ARCHIVES:
        value = value.replace(digest_archive(archive.encode()), "<digest>")
    return value.replace(SERVICE.assignment, f"{SERVICE.variable}=<the {SERVICE.name}>")


def _lines(path: str, value: Any) -> Iterator[str]:
    """The lines of an argument, or of a whole block if the path is empty."""
    if isinstance(value, str):
        if "#cloud-config" in value:  # Any change, even of whitespace, restarts or replaces the VM.
            yield _line(path, f"<sha256 {_digest(ESCAPED_SUPERVISOR.sub('', value))}>")
        value = _name_supervisor(decode(value))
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
