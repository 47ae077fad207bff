"""`make test-selected` cannot lose a test when that is renamed."""

import subprocess
import sys

import pytest
from selection import TESTS

from configs import ROOT


@pytest.mark.emulated
def test_exactly_the_listed_tests_run_in_their_order():
    command = [sys.executable, "-m", "pytest", "-p", "selection", "-n0", "--collect-only", "--quiet"]
    output = subprocess.check_output(command, cwd=ROOT, text=True, timeout=500)
    assert [line for line in output.splitlines() if "::" in line] == TESTS
