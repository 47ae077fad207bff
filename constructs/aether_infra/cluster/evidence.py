"""What the nodes' views prove about each core node, for `quorum.py`. docs/architecture.md has the table."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence
from typing import Final

from aether_infra.cluster.membership import Membership
from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP

ELECTION_SECONDS: Final = 60
"""Within this time, Aether drops a dead node and elects a new leader. The supervisor waits as long."""


def judge_nodes(
    names: Iterable[str],
    views: Sequence[Membership],
    responding: Collection[str],
    *,
    has_lasted: bool = False,
) -> dict[str, str]:
    """Return the state of each core node.

    Args:
        names: the core nodes.
        views: those of the nodes that have sent one.
        responding: the nodes that are known to run.
        has_lasted: whether this evidence has been the same for `ELECTION_SECONDS`.
    """
    led = [view for view in views if view.has_leader]
    own_views = {view.observer: view for view in views}

    def judge(name: str) -> str:
        if led:
            if not any(name in view.connected for view in led):
                return DOWN
            return (
                UP if name in responding or has_lasted else UNKNOWN
            )  # A dead node stays listed for a while.
        if name in own_views:
            is_electing = own_views[name].has_quorum and not has_lasted
            return UNKNOWN if is_electing else DOWN
        witnesses = [view for view in views if view.has_quorum and name not in view.connected]
        return DOWN if witnesses and len(witnesses) >= witnesses[0].quorum else UNKNOWN

    return {name: judge(name) for name in names}
