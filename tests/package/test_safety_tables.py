"""`make test` runs every row of the tables that decide whether a node stops, serves or loses data."""

from pathlib import Path

import pytest

TESTS = Path(__file__).parents[1]
SAFETY_TESTS = (
    "applications/**/test_*.py",
    "aws/test_*_gate.py",
    "cli/test_app*.py",
    "cli/test_deploy.py",
    "cluster/test_*.py",
    "export/test_protection.py",
    "kubernetes/test_readiness.py",
    "manager/test_controller.py",
    "manager/test_convergence.py",
    "manager/test_takeover.py",
    "operations/test_lock*.py",
    "operations/test_rollout.py",
    "provisioning/test_degraded.py",
    "provisioning/test_large_jars.py",
    "remote/test_restarts.py",
    "review/test_quorum.py",
    "runtime/test_*.py",
)


@pytest.mark.parametrize("pattern", SAFETY_TESTS)
def test_no_safety_table_is_cut_to_its_first_row(pattern: str) -> None:
    modules = list(TESTS.glob(pattern))
    assert modules
    marked = [path.name for path in modules if "except_first" in path.read_text("utf-8")]
    assert not marked, "make these tables fast instead of leaving out their rows"
