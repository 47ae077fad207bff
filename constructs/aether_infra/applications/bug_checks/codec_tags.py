"""The tags by which Aether identifies the types that it serializes, and the collisions between them.

Source: SliceCodec.java in https://github.com/pragmaticalabs/pragmatica (1.0.0-alpha).
"""

import struct
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

HASHED_TAGS: Final = range(128, 16384)


def compute_tag(type_name: str) -> int:
    """The result of `SliceCodec.deterministicTag`, which reduces Java's `String.hashCode`."""
    hash_code = 0
    for (unit,) in struct.iter_unpack(">H", type_name.encode("utf-16-be")):
        hash_code = (31 * hash_code + unit) % 2**31
    return HASHED_TAGS[hash_code % len(HASHED_TAGS)]


def read_node_types() -> dict[int, str]:
    """The names of the node's own types, by tag."""
    lines = Path(__file__).with_suffix(".txt").read_text("utf-8").splitlines()
    rows = (line.split() for line in lines if not line.startswith("#"))
    return {int(tag): name for tag, name in rows}


def find_collisions(type_names: Iterable[str]) -> Iterator[tuple[str, str]]:
    """Yield each type of a slice whose tag is taken, with the type that owns the tag. Each slice has its own tags."""
    owners = read_node_types()
    for name in type_names:
        owner = owners.setdefault(compute_tag(name), name)
        if owner != name:
            yield name, owner
