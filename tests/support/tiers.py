"""A pytest plugin that adds the markers which follow from a test's directory and parameters: see CONTRIBUTING.md."""

from pathlib import Path

import pytest

from configs import BASIC_EXAMPLES, CONFIGS, ROOT

INTEGRATION = ROOT / "tests/integration"
FURTHER_CONFIGS = CONFIGS.keys() - BASIC_EXAMPLES.values()
EXCEPT_FIRST = pytest.mark.further(except_first=True).mark
WEEKLY_EXCEPT_FIRST = pytest.mark.weekly(except_first=True).mark
_tests_with_a_case: set[str] = set()
_tests_with_a_case_in_ci: set[str] = set()
_simulations_with_a_case: set[Path] = set()


def pytest_itemcollected(item: pytest.Item) -> None:
    if item.path.is_relative_to(INTEGRATION) and not item.get_closest_marker("real"):
        item.add_marker(pytest.mark.emulated)
    test, _, case = item.nodeid.removesuffix("]").partition("[")
    if case.removesuffix(".toml") in FURTHER_CONFIGS:
        item.add_marker(pytest.mark.further)
    exclusions = [mark for mark in item.iter_markers() if mark.name in {"emulated", "further"}]
    if exclusions == [EXCEPT_FIRST] and test not in _tests_with_a_case:
        _tests_with_a_case.add(test)
        item.own_markers.remove(EXCEPT_FIRST)
    if [*item.iter_markers("weekly")] == [WEEKLY_EXCEPT_FIRST] and test not in _tests_with_a_case_in_ci:
        _tests_with_a_case_in_ci.add(test)
        item.own_markers.remove(WEEKLY_EXCEPT_FIRST)
    if item.get_closest_marker("scenarios") and not exclusions:
        if item.path in _simulations_with_a_case:
            item.add_marker(pytest.mark.further)
        _simulations_with_a_case.add(item.path)
