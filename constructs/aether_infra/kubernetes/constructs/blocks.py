"""Merges the arguments that a user adds, such as `pod`, with our own."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

IDENTITIES: Final = {
    "container": "name",
    "env": "name",
    "port": "name",
    "topology_spread_constraint": "topology_key",
    "volume": "name",
    "volume_mount": "mount_path",
}
"""The argument that tells the blocks of a list apart."""


def merge_blocks(defaults: Mapping[str, Any], given: Mapping[str, Any] | None) -> dict[str, Any]:
    """Add arguments to a block without dropping any of its own.

    Nested blocks and maps are merged, and lists of blocks are joined. Any other value replaces the default, so None
    removes it.
    """
    added = {name: _merge(name, defaults.get(name), value) for name, value in (given or {}).items()}
    return {**defaults, **added}


def _merge(name: str, default: Any, given: Any) -> Any:
    own = _list_blocks(default)
    added = _list_blocks(given)
    if not own or added is None:
        return given
    if isinstance(default, Mapping) and name != "dynamic":
        return merge_blocks(default, added[0] if added else None)
    for block in added:
        index = next((index for index, each in enumerate(own) if _is_same(name, each, block)), None)
        if index is None:
            own.append(block)
        else:  # A variable or a volume can have only one source, so only containers are merged.
            own[index] = merge_blocks(own[index], block) if name == "container" else block
    return own


def _list_blocks(value: Any) -> list[Mapping[str, Any]] | None:
    """Terraform accepts a single block with or without a list around it. Returns None for other values."""
    items = list(value) if isinstance(value, list | tuple) else [value]
    return items if all(isinstance(each, Mapping) for each in items) else None


def _is_same(name: str, first: Mapping[str, Any], second: Mapping[str, Any]) -> bool:
    key = IDENTITIES.get(name, "")
    return first == second or (key in first and first[key] == second.get(key))
