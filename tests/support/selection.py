"""A pytest plugin that runs the tests of `tests/selection.toml`: each group in one worker, in the listed order."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from xdist.scheduler import LoadScopeScheduling

GROUPS = tomllib.loads((Path(__file__).parents[1] / "selection.toml").read_text("utf-8"))
GROUP_BY_TEST = {test: group for group, tests in GROUPS.items() for test in tests}


class GroupScheduling(LoadScopeScheduling):
    """With pytest 9.2, `--dist loadgroup` of pytest-xdist 3.8 ignores the groups."""

    def _split_scope(self, nodeid: str) -> str:
        return GROUP_BY_TEST[nodeid]


def pytest_load_initial_conftests(args: list[str]) -> None:
    """The last value of an option counts, and the arguments include the default `-m` of `pyproject.toml`."""
    args[:] = [f"--numprocesses={len(GROUPS)}", *args, "-m", "", *GROUP_BY_TEST]


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Iterator[None]:
    yield
    items.sort(key=lambda item: list(GROUP_BY_TEST).index(item.nodeid))


def pytest_xdist_make_scheduler(config: pytest.Config, log: Any) -> GroupScheduling:
    return GroupScheduling(config, log)
