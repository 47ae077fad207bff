"""Renders a configuration with all its defaults as equivalent TOML, for `validate --show`."""

import re
from copy import deepcopy
from typing import Any

import tomli_w

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.keys import set_value
from aether_infra.config.load import SectionClasses, load_text
from aether_infra.errors import ConfigError


def with_defaults(config: AetherConfig, sections: SectionClasses) -> tuple[dict[str, Any], frozenset[str]]:
    """Return a file's tables with every default that has an effect added, and the paths of those defaults."""
    unset = _worker_defaults(config)
    defaults = {
        path: list(value) if isinstance(value, tuple) else value
        for path, value in _effective_values(config).items()
        if value is not None and not config.has_key(path) and path not in unset
    }
    while True:
        document = deepcopy(dict(config.tables))
        for path, value in defaults.items():
            set_value(document, path, value)
        # Setting a key that has no effect causes an error or a warning, which identifies the defaults to omit.
        try:
            found = set(load_text(tomli_w.dumps(document), sections).warnings) - set(config.warnings)
        except ConfigError as error:
            found = set(error.problems)
        unused = tuple(f"{problem.path.partition('[')[0]}." for problem in found)
        kept = {path: value for path, value in defaults.items() if not f"{path}.".startswith(unused)}
        if len(kept) == len(defaults):
            return document, frozenset(defaults)
        defaults = kept


def _effective_values(config: AetherConfig) -> dict[str, Any]:
    """The value of every key. The pods' memory request depends on the cloud, and the active one takes precedence."""
    values = dict(config.every_value())
    for section in (*config.sections.values(), config.section(config.cloud.provider)):
        if section.in_kubernetes:
            values["node.resources.memory_request"] = section.memory_request
    return values


def _worker_defaults(config: AetherConfig) -> dict[str, Any]:
    """The defaults that a file cannot state without asking for workers, or keeping the node pools from growing."""
    paths = [each.path("max_nodes") for each in config.sections.values() if each.reserved_nodes]
    if not all(each.workers_key or each.max_nodes > each.core_nodes for each in config.sections.values()):
        paths.append("cloud.scaling.")
    return {
        path: value
        for path, value in config.every_value()
        if value is not None and not config.has_key(path) and path.startswith(tuple(paths))
    }


def show_values(config: AetherConfig, sections: SectionClasses) -> dict[str, Any]:
    """The configuration for `--json`. Scripts read its fields, so they are the same with and without workers."""
    document, _ = with_defaults(config, sections)
    for path, value in _worker_defaults(config).items():
        set_value(document, path, value)
    return document


def show_config(config: AetherConfig, sections: SectionClasses) -> str:
    """The configuration as TOML, with a comment after each default."""
    document, defaults = with_defaults(config, sections)
    lines = []
    table = ""
    for line in tomli_w.dumps(document).splitlines():
        if header := re.fullmatch(r"\[([^\[\]]+)\]", line):
            table = header[1]
        path = table if header else f"{table}.{line.partition(' = ')[0]}"
        # The nodes' tables are passed on as written, so their defaults are commented out.
        is_comment = not table.startswith("cloud") and (
            path in defaults or (header and not config.has_key(table))
        )
        lines.append(f"{'# ' if is_comment else ''}{line}{'  # default' if path in defaults else ''}")
    return "\n".join(lines) + "\n"
