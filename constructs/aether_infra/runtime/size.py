"""The smallest node on which a cluster forms. Its members exchange their state within timeouts of a few seconds."""

from collections.abc import Iterator
from typing import Final, Literal

MIN_MILLICORES: Final = 500
MIN_MEMORY_MIB: Final = 1024
"""The memory of the node's container, for Aether and its supervisor together."""

type Resource = Literal["cpu", "memory"]


def find_shortages(millicores: float | None, memory_mib: float | None) -> Iterator[tuple[Resource, str]]:
    """Yield each resource of which a node has too little, with the end of a sentence. None is an unknown amount."""
    if millicores is not None and millicores < MIN_MILLICORES:
        yield "cpu", _explain(f"{millicores / 1000:g} vCPUs", f"{MIN_MILLICORES / 1000:g}")
    if memory_mib is not None and memory_mib < MIN_MEMORY_MIB:
        yield "memory", _explain(f"{memory_mib:g} MiB of memory", f"{MIN_MEMORY_MIB} MiB")


def _explain(found: str, needed: str) -> str:
    return f"leaves a node {found}, but Aether 1.0.0-rc4 needs at least {needed} to form a cluster"
