"""The table of cases that every form of the rule in `cluster/quorum.py` must pass: Python, shell and HCL."""

from collections.abc import Iterator
from itertools import combinations_with_replacement, product

from attrs import frozen

from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP

STATES = (UP, DOWN, UNKNOWN)
MAY_STOP = {
    3: ("Y--", "--", "Y"),
    5: ("Y----", "----", "---", "YY", "Y"),
    7: ("Y------", "------", "-----", "----", "YYY", "YY", "Y"),
}
"""Whether a node that is up or unknown may stop, by the cluster's size, the number of other nodes that are down, and
the number of other nodes that are unknown. A node that is down may always stop."""
SIZES = tuple(MAY_STOP)


@frozen
class Case:
    """A node to stop, and the states of `node-1`, `node-2` and so on."""

    node: str
    states: dict[str, str]

    @property
    def may_stop(self) -> bool:
        others = [state for name, state in self.states.items() if name != self.node]
        entry = MAY_STOP[len(self.states)][others.count(DOWN)][others.count(UNKNOWN)]
        return self.states[self.node] == DOWN or entry == "Y"


def all_cases(size: int) -> Iterator[Case]:
    """Every node in every combination of states: 81, 1,215 or 15,309 cases."""
    for combination in product(STATES, repeat=size):
        states = _name(combination)
        yield from (Case(node, states) for node in states)


def distinct_cases(size: int) -> Iterator[Case]:
    """The cases that differ in more than the order of the nodes: 18, 45 or 84. Each stops the last node."""
    for others, own in product(combinations_with_replacement(STATES, size - 1), STATES):
        yield Case(f"node-{size}", _name((*others, own)))


def _name(states: tuple[str, ...]) -> dict[str, str]:
    return {f"node-{number}": state for number, state in enumerate(states, 1)}
