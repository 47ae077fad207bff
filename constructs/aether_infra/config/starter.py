"""Generates the `aether.toml` that `init` writes: the user's answers, plus common keys as comments."""

import json
import re
from collections.abc import Iterator, Mapping
from textwrap import wrap
from typing import Any, Final

import tomli_w

from aether_infra.config.aether_config import AetherConfig
from aether_infra.config.cluster_facts import RANGES_KEYS
from aether_infra.config.keys import Table, docs_of, keys_of
from aether_infra.config.section import CloudSection

COMMON_KEYS: Final = frozenset(
    {
        *("cluster.name", "cluster.nodes", "node.heap", "cloud.image", "cloud.domain", "cloud.protect"),
        *("cloud.state.backend", "compute", "region", "location", "allowed_cidrs"),
        *("management_cidrs", "endpoint_public", "authorized_cidrs", "cloud.worker_mode"),
    }
)
"""Keys that the file always shows. Names without a path belong to the cloud's table."""
SUGGESTIONS: Final[Mapping[str, object]] = {
    "worker_mode": "standalone",
    **dict.fromkeys(RANGES_KEYS, ("10.0.0.0/8",)),
}
"""The values that comments show instead of the default. A private range is valid without HTTPS."""
TRIAL_SETTINGS: Final = {
    "node.gc": "g1",
    # The supervisor alone can use 100m. Three such nodes still fit beside Kubernetes' own pods on two CPUs.
    "node.resources.cpu_request": "250m",
    "node.resources.memory_request": "512Mi",
    "node.resources.memory_limit": "1Gi",
    "cloud.shutdown.deregistration_delay_seconds": 0,
    "cloud.kubernetes.data_volume_gib": 1,
}
"""Sizes that fit a laptop, for `single_host`."""
MEMORY_KEY: Final = re.compile(r"node\.(?:heap|resources\.memory)")
REPLACED_BY: Final = {
    "cloud.aws.cpu": r"node\.resources\.cpu_limit",
    "cloud.aws.memory_mib": rf"cloud\.aws\.cpu|node\.resources\.cpu_limit|{MEMORY_KEY.pattern}",
    "cloud.aws.nat": r"cloud\.aws\.vpc_id",
}
"""Keys of the staging example, each with a pattern for the answers that it would contradict."""


def trial_settings(given: Mapping[str, Any]) -> dict[str, Any]:
    """The settings that `single_host` adds to the user's answers: small core nodes."""
    if given.get("cloud.kubernetes.single_host") is not True:
        return {}
    # The memory settings depend on each other, so any answer replaces all of them.
    is_sized = any(MEMORY_KEY.match(path) for path in given)
    return {
        path: value for path, value in TRIAL_SETTINGS.items() if not (is_sized and MEMORY_KEY.match(path))
    }


def staging_settings(example: Mapping[str, Any], given: Mapping[str, Any]) -> dict[str, Any]:
    """The settings of the staging example's tables that suit the user's answers, by path."""
    replaced = {
        path for path, pattern in REPLACED_BY.items() if any(re.match(pattern, each) for each in given)
    }
    return {path: value for path, value in _flatten(example) if path not in replaced}


def _flatten(table: Mapping[str, Any], prefix: str = "") -> Iterator[tuple[str, Any]]:
    for name, value in table.items():
        if isinstance(value, dict):
            yield from _flatten(value, f"{prefix}{name}.")
        else:
            yield prefix + name, value


def starter_file(config: AetherConfig) -> str:
    """Render the file from a configuration that contains only the user's answers."""
    parts = [
        "# To list all keys, run `aether-infra schema --reference`. To check this file, run `aether-infra validate`."
    ]
    for path, table in config.every_table():
        if path and (lines := list(_lines(table, path, config))):
            header = f"[{path}]" if config.has_key(path) else f"# [{path}]"
            parts.append("\n".join([header, *lines]))
    others = {name: table for name, table in config.tables.items() if name not in keys_of(AetherConfig)}
    parts += [tomli_w.dumps(others).strip()] if others else []
    return "\n\n".join(parts) + "\n"


def _lines(table: Table, path: str, config: AetherConfig) -> Iterator[str]:
    docs = docs_of(type(table))
    given = dict(config.raw_value(path, resolved=False) or {})
    for key in keys_of(type(table)).values():
        answered = key.name in given
        value = given.pop(key.name, getattr(table, key.attribute))
        if isinstance(table, CloudSection):
            is_common = key.name in {*COMMON_KEYS, table.machine_type_key} and key.applies_to(table.compute)
        else:
            is_common = table.is_optional or f"{path}.{key.name}" in COMMON_KEYS
        if not key.table and (answered or is_common):
            yield from wrap(docs[key.attribute], 100, initial_indent="# ", subsequent_indent="# ")
            shown = key.check.example if value in (None, ()) else value
            shown = SUGGESTIONS.get(key.name, shown)
            yield _toml(key.name, value) if answered else f"# {_toml(key.name, shown)}"
    if table.other_keys or table.allows_other_keys:
        yield from (_toml(_quote_key(name), value) for name, value in given.items())


def _toml(name: str, value: Any) -> str:
    """Render a value as TOML, with one dotted key per line."""
    if isinstance(value, dict):
        return "\n".join(_toml(f"{name}.{_quote_key(key)}", item) for key, item in value.items())
    return f"{name} = {inline_toml(value)}"


def _quote_key(name: str) -> str:
    return name if re.fullmatch(r"[A-Za-z0-9_-]+", name) else inline_toml(name)


def inline_toml(value: Any) -> str:
    """Render a value as TOML on one line."""
    if isinstance(value, dict):
        pairs = (f"{_quote_key(key)} = {inline_toml(item)}" for key, item in value.items())
        return f"{{ {', '.join(pairs)} }}"
    if isinstance(value, list):
        return f"[{', '.join(map(inline_toml, value))}]"
    if isinstance(value, float):
        return repr(value)  # JSON has no `inf`.
    return json.dumps(value, ensure_ascii=False)
