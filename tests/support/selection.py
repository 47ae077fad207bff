"""A pytest plugin that runs the tests of `tests/selection.toml` in the listed order, a few at a time."""

import fcntl
import tomllib
from collections.abc import Iterator
from pathlib import Path

import pytest
from cpu_priority import prioritized_session

FILE = Path(__file__).parents[1] / "selection.toml"
SELECTION = tomllib.loads(FILE.read_text("utf-8"))
TESTS = [*SELECTION["together"], *SELECTION["alone"]]


def pytest_load_initial_conftests(args: list[str]) -> None:
    """The last value of an option counts, and the arguments include the default `-m` of `pyproject.toml`."""
    args[:] = [f"--numprocesses={SELECTION['processes']}", "--maxschedchunk=1", *args, "-m", "", *TESTS]


@pytest.hookimpl(wrapper=True)
def pytest_collection_modifyitems(items: list[pytest.Item]) -> Iterator[None]:
    yield
    items.sort(key=lambda item: TESTS.index(item.nodeid))


@pytest.hookimpl(wrapper=True)
def pytest_runtestloop(session: pytest.Session) -> Iterator[None]:
    """Otherwise, the nodes of one test starve the Kubernetes control plane and the CLI of another."""
    if hasattr(session.config, "workerinput") or session.config.option.collectonly:
        return (yield)
    with prioritized_session():
        return (yield)


@pytest.hookimpl(wrapper=True, tryfirst=True)  # before the test's timeout begins
def pytest_runtest_protocol(item: pytest.Item) -> Iterator[None]:
    with FILE.open("rb") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX if item.nodeid in SELECTION["alone"] else fcntl.LOCK_SH)
        return (yield)
