"""Reads the output `runtime` in states of 0.11.0 to 0.14.0, which have the scaling policy under another key."""

from collections.abc import Mapping
from typing import Any, Final

STANDALONE_SCALING: Final = "standalone_scaling"


def read_scaling(runtime: Mapping[str, Any]) -> Mapping[str, float] | None:
    """The scaling policy in the output `runtime`; None if the manager does not scale the workers."""
    scaling: Mapping[str, float] | None = runtime.get("scaling")
    return runtime.get(STANDALONE_SCALING) if scaling is None else scaling
