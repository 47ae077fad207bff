"""Generates `docs/configuration.md`, the reference page for `aether.toml`."""

import json
import re
from collections.abc import Iterator, Mapping
from typing import Final

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.checks import BOOLEAN
from aether_infra.config.keys import REQUIRED, Key, Table, description, docs_of, keys_of, tables_of
from aether_infra.config.problems import join_words
from aether_infra.config.section import CloudSection
from aether_infra.config.settings import MAX_BYTES as NODE_BYTES
from aether_infra.config.starter import inline_toml
from aether_infra.config.state import BACKENDS
from aether_infra.config.syntax import MAX_BYTES, MAX_DEPTH

FILE_NAME: Final = "docs/configuration.md"
COMMAND: Final = f"aether-infra schema --reference -o {FILE_NAME}"
"""The command that regenerates the page."""
_HEAD: Final = f"""\
# Configuration reference

<!-- Generated from the docstrings in the code by `{COMMAND}`. Do not edit. -->

This page lists every table and key of `aether.toml`. Keys are optional unless they are marked as required. `[cloud]`
configures the infrastructure. All other tables are passed to the nodes, and may contain Aether settings that are not
listed here.

To print a configuration with all its defaults, run `aether-infra validate --show`. For completion and validation in
your editor, `aether-infra schema` prints a JSON Schema.

In the keys on this page, `${{env:NAME}}` is replaced with an environment variable when the file is loaded. This also
works for numbers, booleans and lists, which may be comma-separated or JSON arrays. In Aether's other settings, the node
resolves `${{env:NAME}}` when it starts, so the variable must be in `[cloud.environment]` or `[cloud.secrets]`. Never
store secrets in the file.

The file is limited to {MAX_BYTES // 1024} KiB and {MAX_DEPTH} levels of nesting. The tables for the nodes are limited \
to {NODE_BYTES // 1024} KiB.
"""


def reference_page(clouds: Mapping[str, type[CloudSection]]) -> str:
    """Render the page as Markdown."""
    parts = [_HEAD]
    tables = list(tables_of(AetherConfig, ""))[1:]
    tables.append(("cloud.<name>", CloudSection))
    tables += [each for name, class_ in clouds.items() for each in tables_of(class_, f"cloud.{name}")]
    for path, class_ in tables:
        parts += [f"## `[{path}]`\n", f"{_markdown(description(class_))}\n", *_keys(path, class_)]
    return "\n".join(parts)


def _keys(path: str, class_: type[Table]) -> Iterator[str]:
    keys = keys_of(class_)
    docs = docs_of(class_)
    shared = keys_of(CloudSection) if issubclass(class_, CloudSection) and class_ is not CloudSection else {}
    rows = []
    for key in keys.values():
        if not key.table and key != shared.get(key.name):
            meaning, _, default = docs[key.attribute].partition(" Default: ")
            rows.append(
                f"| `{key.name}` | {_default(key, default)} | {_markdown(meaning + _constraints(key))} |"
            )
    if rows:
        yield "\n".join(["| Key | Default | Description |", "| --- | --- | --- |", *rows]) + "\n"
    if path == "cloud.state":
        needs = [f"`{name}` ({', '.join(each.required)})" for name, each in BACKENDS.items() if each.required]
        yield f"Required backend settings: {'; '.join(needs)}.\n"


def _default(key: Key, documented: str) -> str:
    if key.default is REQUIRED:
        return "**required**"
    value = "none" if key.default is None else f"`{json.dumps(key.toml_default, ensure_ascii=False)}`"
    return _markdown(documented.rstrip(".") or value)


def _constraints(key: Key) -> str:
    """The sentences about a key's valid values and compute types."""
    check = key.check
    text = ""
    if re.fullmatch(
        r'(?:a list, where each item is )?an? [^,]*, such as ("[^"]*"|\{.*\})', check.description
    ):
        # The key's own description says what the value is, so an example is enough.
        text = "" if check.example == key.toml_default else f" Example: `{inline_toml(check.example)}`."
    elif not (key.deprecated or check is BOOLEAN or check.description == "a string"):
        text = re.sub(r'"([^"]*)"', r"`\1`", f" Must be {check.description}.")
    if key.compute:
        text += f" Only on {join_words(f'`{each}`' for each in key.compute)}."
    return text


def _markdown(text: str) -> str:
    """Escape Markdown syntax outside code spans."""
    return re.sub(r"(`[^`]*`)|([*_<>|\[\]])", lambda match: match[1] or f"\\{match[2]}", text)
