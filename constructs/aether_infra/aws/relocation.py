"""The rules for core nodes that run outside their own zone on Fargate, for both the key and the argument."""

from collections.abc import Iterator, Sequence
from typing import Final

RELOCATION_WARNING: Final = "can put a quorum into one zone. Remove it once the lost zone is back"


def find_relocation_problems(relocated: Sequence[str], *, core_nodes: int, zones: int) -> Iterator[str]:
    """Yield what is wrong with `relocated_nodes`."""
    known = [f"node-{number + 1}" for number in range(core_nodes)]
    if unknown := [name for name in relocated if name not in known]:
        yield f"must name core nodes from {known[0]} to {known[-1]}, got {', '.join(map(repr, unknown))}"
    if relocated and zones == 1:
        yield "needs a second zone"
