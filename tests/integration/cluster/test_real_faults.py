"""The availability benchmark's faults on real nodes: our checks make none worse, and `status` names each.

It needs the benchmark's tools: see `benchmarks/README.md`.
"""

import subprocess
import sys

import pytest
from cluster_scenarios import MARKS, NEEDS_REAL_NODES, NODE_JAR

from configs import ROOT

pytestmark = [pytest.mark.real, *MARKS, NEEDS_REAL_NODES]
ALERTS = {
    "hung-data": "AetherStorageHung",
    "full-tmp": "AetherTmpFull",
    "overload-promise": "AetherSheddingLoad",
    "no-dns": "AetherDnsFailing",
}
RELOAD_FAILURES = 5
"""Even without a fault, Aether can reload an instance five minutes after its deployment, which fails a request."""


def measure(faults, logs):
    """The benchmark's row for each fault. Plain Aether loses its quorum within the 120 s of the overload."""
    command = [sys.executable, ROOT / "benchmarks/availability.py", NODE_JAR, *faults, "--logs", logs]
    command += ["--cluster=ours", "--seconds=120", "--recovery-seconds=600"]
    command += ["--java-options=-XX:TieredStopAtLevel=1"]
    _speed, _, *table = subprocess.check_output(command, text=True, timeout=3500).splitlines()
    columns, _, *rows = (line.strip("| ").split(" | ") for line in table)
    return {fault: dict(zip(columns, row, strict=True)) for fault, row in zip(faults, rows, strict=True)}


@pytest.mark.parametrize(
    "faults",
    [["kill-watcher", "hung-data", "full-tmp", "no-dns"], ["overload-promise"]],
    ids=["outages", "overload"],
)
def test_each_fault_is_reported_and_none_gets_worse(subtests, tmp_path, faults):
    for fault, row in measure(faults, tmp_path).items():
        with subtests.test(fault):
            assert not row["healthy"].startswith("not"), row
            if fault in ALERTS:
                assert row["`status`"].startswith("from"), row
                assert f"{ALERTS[fault]} at" in row["alerts"], row
            if fault != "no-dns":  # Without DNS, Aether itself drops nodes.
                assert (row["restarts"], row["removed"]) == ("0", "0"), row
                assert "lost" not in row["quorum"], row
                assert row["failed writes"].startswith("0 of"), row
            if fault not in {"no-dns", "overload-promise"}:
                assert int(row["failed in all"].split()[0].replace(",", "")) <= RELOAD_FAILURES, row
