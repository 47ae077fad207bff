"""What the nodes' views prove about each core node, for `quorum.py`. docs/supervisor.md has the table."""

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
        own = own_views.get(name)
        if led and not any(name in view.connected for view in led):
            return DOWN
        if own and not own.has_leader:
            may_vote = own.has_quorum or led
            return UNKNOWN if may_vote and not has_lasted else DOWN
        if led:  # A dead node stays listed for a while.
            return UP if name in responding or has_lasted else UNKNOWN
        witnesses = [view for view in views if view.has_quorum and name not in view.connected]
        return DOWN if witnesses and len(witnesses) >= witnesses[0].quorum else UNKNOWN

    return {name: judge(name) for name in names}
