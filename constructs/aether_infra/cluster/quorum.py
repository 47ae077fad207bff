"""The one rule that decides whether a core node may stop. A platform only supplies the observations.

This file is also deployed to Lambda functions and VMs, so it imports nothing and needs only Python 3.9.
"""

UP = "up"
"""The node's peers see it vote."""
DOWN = "down"
"""A check has succeeded, and has shown that the node does not vote."""
UNKNOWN = "unknown"
"""The node is missing, or its check has failed. It may still vote."""


def blocking_nodes(node: str, states: dict[str, str]) -> list[str]:
    """Return the core nodes that must be up before `node` may stop. If there are none, it may stop.

    A node may stop if all others are up, if it is down itself, or if so many are down that there is no quorum to lose.
    A cluster of five or seven could spare another node, but a broken update would then harm more than one.

    Args:
        node: the core node to stop.
        states: `UP`, `DOWN` or `UNKNOWN` for every core node that the running cluster expects, including `node`.
    """
    if states[node] == DOWN or 2 * list(states.values()).count(DOWN) >= len(states):
        return []
    return [other for other in states if other != node and states[other] != UP]
