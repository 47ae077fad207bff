"""The maintainers' workflows and tools work."""

import json
import re
import shutil
import subprocess

import pytest
from doc_pages import ROOT

WORKFLOWS = sorted(ROOT.glob(".github/workflows/*.yml"))


def test_actionlint_accepts_the_workflows() -> None:
    actionlint = shutil.which("actionlint") or pytest.skip("needs actionlint")
    assert WORKFLOWS
    done = subprocess.run(
        [actionlint, *WORKFLOWS], cwd=ROOT, capture_output=True, text=True, timeout=120, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr


def test_the_weekly_workflow_runs_existing_targets() -> None:
    (targets,) = re.findall(r"target: \[(.*)]", (ROOT / ".github/workflows/weekly.yml").read_text("utf-8"))
    assert set(targets.split(", ")) <= set(
        re.findall(r"(?m)^([\w-]+):", (ROOT / "Makefile").read_text("utf-8"))
    )


def test_lint_and_the_fast_tests_run_on_the_oldest_and_the_newest_python() -> None:
    oldest, *others = re.findall(r"Python :: (3\.\d+)", (ROOT / "pyproject.toml").read_text("utf-8"))
    matrices = re.findall(r"python: (\[.*])", (ROOT / ".github/workflows/ci.yml").read_text("utf-8"))
    assert [json.loads(each) for each in matrices] == [[oldest, others[-1]]] * 2
    assert (ROOT / ".python-version").read_text("utf-8").strip() in {oldest, *others}


@pytest.mark.further
@pytest.mark.needs("shellcheck")
def test_shellcheck_accepts_the_pipeline() -> None:
    subprocess.run(["shellcheck", ROOT / ".ci/run"], timeout=120, check=True)
