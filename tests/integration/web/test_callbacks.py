"""The repair of callbacks on Aether's real promises, beside a control without the web repairs."""

import gzip
import re
import subprocess
from pathlib import Path

import pytest
from aether_infra.cluster.java import read_repair_agent, read_web_repairs
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
AS_BEFORE = "thrown at the resolver, resolved false"


def test_only_the_callback_of_a_slice_fails_its_promise(tmp_path):
    def run(tool, *arguments):
        command = [find_jdk() / "bin" / tool, "-cp", f"{Path(NODE_JAR).resolve()}:.", *arguments]
        return subprocess.check_output(command, cwd=tmp_path, text=True, timeout=300)

    def observe():
        output = run("java", "-javaagent:agent.jar=report.txt", "ThrowingCallbacks")
        return dict(re.findall(r"(?m)^(node|slice): (.*)", output))

    run("javac", "-proc:none", "-d", ".", Path(__file__).with_name("ThrowingCallbacks.java"))
    (tmp_path / "agent.jar").write_bytes(gzip.decompress(read_repair_agent()))
    assert observe() == {"node": AS_BEFORE, "slice": AS_BEFORE}
    (tmp_path / "web-repairs.jar").write_bytes(gzip.decompress(read_web_repairs()))
    assert observe() == {"node": AS_BEFORE, "slice": "failed true"}
