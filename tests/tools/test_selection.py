"""`make test-selected` cannot lose a test when that is renamed."""

import sys
import tomllib

import pytest

from configs import ROOT


@pytest.mark.slow
def test_every_listed_test_is_selected(run):
    groups = tomllib.loads((ROOT / "tests/selection.toml").read_text("utf-8"))
    listed = {test for tests in groups.values() for test in tests}
    files = {ROOT / test.partition("::")[0] for test in listed}
    output = run(sys.executable, "-m", "pytest", "--collect-only", "--quiet", "-m", "selected", *files)
    assert {line for line in output.splitlines() if "::" in line} == listed
