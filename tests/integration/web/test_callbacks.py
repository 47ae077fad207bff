"""The repair of callbacks on Aether's real promises, beside a control without the web repairs."""

import re
import subprocess
from pathlib import Path

import pytest
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from compile_java import find_jdk
from repair_options import load_repairs

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
AS_BEFORE = "thrown at the resolver, resolved false"


def test_only_the_callback_of_a_slice_fails_its_promise(tmp_path):
    def run(tool, *arguments):
        command = [find_jdk() / "bin" / tool, "-cp", f"{Path(NODE_JAR).resolve()}:.", *arguments]
        return subprocess.check_output(command, cwd=tmp_path, text=True, timeout=300)

    def observe(without=""):
        output = run("java", load_repairs(tmp_path, without=without), "ThrowingCallbacks")
        return dict(re.findall(r"(?m)^(node|slice): (.*)", output))

    run("javac", "-proc:none", "-d", ".", Path(__file__).with_name("ThrowingCallbacks.java"))
    assert observe("web,service") == {"node": AS_BEFORE, "slice": AS_BEFORE}
    assert observe() == {"node": AS_BEFORE, "slice": "failed true"}
