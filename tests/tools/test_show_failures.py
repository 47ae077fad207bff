"""CI ends with the cause of each failure."""

import subprocess
import sys
from pathlib import Path
from typing import Any

import pytest
import show_failures

TESTS = """
import sys
def test_passes(): print("irrelevant")
def test_fails():
    print("the cause", file=sys.stderr)
    assert 1 == 0
"""


@pytest.mark.further
def test_a_failure_is_shown_with_its_output(
    run: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str], pytestconfig: pytest.Config
) -> None:
    (tmp_path / "test_one.py").write_text(TESTS, "utf-8")
    options = ["--junitxml=report.xml", "-o", f"junit_logging={pytestconfig.getini('junit_logging')}"]
    with pytest.raises(subprocess.CalledProcessError):
        run(sys.executable, "-m", "pytest", *options, PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    show_failures.main(tmp_path)
    output = capsys.readouterr().out
    assert output.startswith("--- test_one::test_fails\n")
    assert "E       assert 1 == 0" in output
    assert "\nthe cause\n" in output
    assert "irrelevant" not in output
