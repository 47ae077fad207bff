"""CI fails for every skip that is not on its list."""

import sys
from pathlib import Path
from typing import Any

import check_skips
import pytest

TESTS = """
import pytest
def test_passes(): pass
def test_permitted(): pytest.skip("needs digitalocean/digitalocean/2.71.0 in $TF_PLUGIN_MIRROR")
def test_in_its_body(): pytest.skip("needs hashicorp/aws in $TF_PLUGIN_MIRROR")
@pytest.mark.skipif(True, reason="needs terraform")
def test_by_a_marker(): pass
"""


@pytest.mark.further
def test_all_unlisted_skips_are_reported_together(
    run: Any, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    (tmp_path / "test_one.py").write_text(TESTS, "utf-8")
    (tmp_path / "test_module.py").write_text("import pytest; pytest.importorskip('absent')", "utf-8")
    run(sys.executable, "-m", "pytest", "--junitxml=first.xml", PYTEST_DISABLE_PLUGIN_AUTOLOAD="1")
    assert check_skips.main(tmp_path) == 1
    names = [line.rpartition("::")[2] for line in capsys.readouterr().out.splitlines() if "::" in line]
    assert names == ["test_module", "test_in_its_body", "test_by_a_marker"]


def test_a_permitted_skip_passes(tmp_path: Path) -> None:
    skip = '<skipped type="pytest.skip" message="AETHER_NODE_JAR is not set: no real nodes"/>'
    (tmp_path / "report.xml").write_text(f"<testsuite><testcase>{skip}</testcase></testsuite>", "utf-8")
    assert check_skips.main(tmp_path) == 0


def test_a_missing_tool_excuses_only_the_tests_that_need_it(tmp_path: Path) -> None:
    skips = "".join(
        f'<skipped message="{each}"/>' for each in ("there is no Chromium on PATH", "needs terraform")
    )
    (tmp_path / "report.xml").write_text(f"<testsuite><testcase>{skips}</testcase></testsuite>", "utf-8")
    assert check_skips.main(tmp_path, ["chromium"]) == 1
    assert check_skips.main(tmp_path, ["chromium", "terraform=1.15.5"]) == 0
