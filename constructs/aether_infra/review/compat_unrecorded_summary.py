"""Recovers the summary of a stack from releases 0.1.0 to 0.7.0, which recorded none.

The values are decoded from the nodes' containers and user data. The formats are those of these releases, and never
change.
"""

from __future__ import annotations

import gzip
import json
import re
import shlex
import zlib
from base64 import b64decode
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import pairwise
from typing import Any, Final

from attrs import define, field

from aether_infra.cluster.api_keys import KEY_VARIABLES
from aether_infra.cluster.resource_types import argument_has_role, core_node_types
from aether_infra.config import summary
from aether_infra.config.summary import Fact, Facts, Summary
from aether_infra.review.documents import Path, flatten
from aether_infra.review.plan import ResourceChange

NODE_CONTAINERS: Final = ("aether", "node")
BASE64: Final = re.compile(r"(?:H4sI|I2Nsb3VkLWNvbmZpZw)[A-Za-z0-9+/]+=*")
"""Base64 of a gzip stream, or of a cloud-config."""
CLOUD_CONFIG: Final = "#cloud-config\n"
SECRET_COMMAND: Final = re.compile(
    r'(?m)^(?:variable |secret |line=\$\(secret |value=.*\nprint_variable ")([A-Za-z]\w*)[ =].*'
)
"""The commands with which a VM reads one secret."""


@define
class _NodeDefinition:
    """What the resources say about a node."""

    image: str | None = None
    variables: dict[str, str] = field(factory=dict)
    """The variables of a VM, or those of a container that need decoding."""
    secret_commands: dict[str, str] | None = None
    """Only known for a VM. The review compares the secrets and variables of containers as plain arguments."""

    def read(self, path: Path, value: Any) -> None:
        """Take what one value of a resource says."""
        is_in_container = _is_node_container(path)
        if is_in_container and path[-1] == "image":
            self.image = value
        elif path[-1] in {"JAVA_OPTS", "NODE_SETTINGS"} and (is_in_container or path[0] == "data"):
            self.variables[path[-1]] = f"{value}"
        else:
            self._read_files(
                _find_files("\n".join(map(str, value)) if isinstance(value, list) else f"{value}")
            )

    def _read_files(self, files: Mapping[str, str]) -> None:
        with suppress(KeyError, ValueError):
            self.image = _parse_variables(files["settings.sh"])["IMAGE"]
            self.variables = _parse_variables(files["environment.sh"])
            commands = SECRET_COMMAND.finditer(files.get("secrets.sh", ""))
            self.secret_commands = {each[1]: each[0] for each in commands}


def _is_node_container(path: Path) -> bool:
    pairs = pairwise(path)
    return any(argument_has_role(first, "containers") and name in NODE_CONTAINERS for first, name in pairs)


def _find_files(text: str) -> dict[str, str]:
    """The files, by name, of a cloud-config or of a script that installs one. Empty for any other text."""
    with suppress(ValueError, OSError, EOFError, zlib.error, KeyError, TypeError):
        while not text.startswith((CLOUD_CONFIG, "{")) and (found := BASE64.search(text)):
            data = b64decode(found[0])
            text = (gzip.decompress(data) if found[0].startswith("H4sI") else data).decode()
        files = json.loads(text.removeprefix(CLOUD_CONFIG))["write_files"]
        return {f"{each['path']}".rpartition("/")[2]: f"{each['content']}" for each in files}
    return {}


def _parse_variables(script: str) -> dict[str, str]:
    assignments = (word.partition("=") for word in shlex.split(script) if word != "export")
    return {name: value for name, _, value in assignments}


def recover_summary(changes: Iterable[ResourceChange], other: Summary, *, after: bool) -> Summary:
    """Recover the summary before or after a change.

    Args:
        changes: the resources of the cluster.
        other: the summary on the other side of the change. Whatever cannot be recovered is assumed to be the same.
        after: whether to read the resources as they are after the change.
    """
    node = _NodeDefinition()
    # A core node's VM ignores new user data, so any other resource is more up to date, and is read later.
    for change in sorted(changes, key=lambda each: each.type not in core_node_types()):
        for name, (old, new) in change.read_differences().items():
            for path, value in flatten(new if after else old, (name,)):
                node.read(path, value)
    recovered = dict(other)
    for prefixes, facts in _summarize(node, other):
        recovered = {subject: each for subject, each in recovered.items() if not subject.startswith(prefixes)}
        recovered |= {subject: _record(fact, other.get(subject)) for subject, fact in facts.items()}
    return recovered


def _summarize(node: _NodeDefinition, other: Summary) -> Iterator[tuple[tuple[str, ...], Facts]]:
    """Yield the kinds of subjects that are known in full, with their facts."""
    if node.image:
        yield (summary.IMAGE,), {summary.IMAGE: Fact(node.image, is_shown=True)}
    if options := node.variables.get("JAVA_OPTS"):
        yield (summary.HEAP, summary.JVM_OPTION), summary.summarize_java_options(options)
    if settings := node.variables.get("NODE_SETTINGS"):
        with suppress(ValueError):
            yield (summary.SETTING,), summary.summarize_settings(settings)
    if node.secret_commands is not None:
        yield (summary.VARIABLE,), summary.summarize_variables(node.variables)
        yield (summary.SECRET,), _summarize_secrets(node.secret_commands, other)


def _summarize_secrets(commands: Mapping[str, str], other: Summary) -> Facts:
    """A command has the parts of a reference in the form that the cloud's API needs."""
    facts: Facts = {}
    for name, command in commands.items():
        reference = other.get(summary.SECRET + name)
        if reference and _reads(command, reference):
            facts[summary.SECRET + name] = Fact(reference, is_shown=True)
        elif reference or name not in KEY_VARIABLES:  # The stack generates the others.
            facts[summary.SECRET + name] = Fact(command, is_shown=True)
    return facts


def _reads(command: str, reference: str) -> bool:
    return summary.HIDDEN in reference or all(word in command for word in re.findall(r"[\w-]+", reference))


def _record(fact: Fact, other: str | None) -> str:
    """A fact as it is recorded, or as the other summary has it if they are not known to differ."""
    is_reference = re.search(r"\$\{(?!env:)", f"{fact.value}") and "${" in f"{other}"
    if other and (is_reference or other == summary.hide(fact.value)):
        return other
    # The other summary may know that the value is private.
    return summary.hide(fact.value) if other and other.startswith(summary.HIDDEN) else str(fact)
