"""When the core nodes count as saturated, and the advice."""

import pytest
from hypothesis import given, seed
from hypothesis import strategies as st

from aether_infra.cluster.saturation import PROBE_KEY, describe_saturation, parse_utilizations


@pytest.mark.parametrize("utilizations", [[], [0.8] * 3, [1.0, 0.2, 0.2]])
def test_one_busy_node_or_none_is_no_saturation(utilizations: list[float]) -> None:
    assert not describe_saturation(utilizations)


def test_workers_are_advised_instead_of_core_nodes() -> None:
    advice = describe_saturation([0.81] * 3)
    assert '81% of their CPU. To add capacity, set worker_mode = "standalone"' in advice
    assert "set nodes" not in advice


@pytest.mark.further
@seed(1)
@given(other=st.text() | st.from_regex(r"\d+( -?\d+)?") | st.none(), percent=st.integers(0, 100))
def test_no_other_report_hides_a_valid_one(other: str | None, percent: int) -> None:
    found = parse_utilizations({f"{PROBE_KEY}a": f"17 {percent}", f"{PROBE_KEY}b": other, "c": "17 5"})
    assert found.pop("a") == percent / 100
    assert 0 <= found.pop("b", 0) <= 1
    assert not found
