"""The rule that decides whether a core node may stop."""

import pytest
from quorum_cases import SIZES, all_cases

from aether_infra.cluster.quorum import DOWN, UNKNOWN, UP, blocking_nodes


@pytest.mark.parametrize("size", SIZES)
def test_the_rule_passes_the_table(size: int) -> None:
    for case in all_cases(size):
        assert (not blocking_nodes(case.node, case.states)) == case.may_stop, case


@pytest.mark.parametrize("size", SIZES)
def test_the_table_keeps_the_quorum_whichever_unknown_nodes_vote(size: int) -> None:
    for case in all_cases(size):
        if case.may_stop and case.states[case.node] != DOWN:
            others = [state for name, state in case.states.items() if name != case.node]
            possible_voters = range(others.count(UP), others.count(UP) + others.count(UNKNOWN) + 1)
            assert size // 2 not in possible_voters, case


def test_the_rule_names_every_node_to_wait_for() -> None:
    assert blocking_nodes("a", {"a": UNKNOWN, "b": DOWN, "c": UP, "d": UNKNOWN, "e": UP}) == ["b", "d"]


def test_half_of_an_even_number_of_nodes_is_no_quorum_to_lose() -> None:
    assert not blocking_nodes("a", {"a": UP, "b": UP, "c": DOWN, "d": DOWN})
