"""A pytest plugin that skips a test if this computer lacks what its markers `linux` and `needs` name."""

import shutil
import sys

import pytest


def require_linux() -> None:
    """For a fixture or a helper, what the marker `linux` is for a test."""
    if sys.platform != "linux":
        pytest.skip("needs Linux")


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item: pytest.Item) -> None:
    if item.get_closest_marker("linux"):
        require_linux()
    needed = [name for marker in item.iter_markers("needs") for name in marker.args]
    if missing := [name for name in needed if not shutil.which(name)]:
        pytest.skip(f"needs {' and '.join(missing)}")
