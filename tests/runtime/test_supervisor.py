"""Runs the unit tests in `runtime/node/tests/` against the shipped JAR. They need a JDK, but not Aether."""

import re
import subprocess

import pytest
from compile_java import NODE_SOURCES, find_jdk
from quorum_cases import SIZES, distinct_cases

from aether_infra.operations.causes import CAUSES
from aether_infra.runtime.bundle import NODE_JAR

pytestmark = [pytest.mark.skipif(not find_jdk(), reason="needs JDK 25"), pytest.mark.linux]
CLASSES = sorted((NODE_SOURCES / "tests").glob("*Test.java"))
QUICK_JVM = ("-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC")


def run(tool, *arguments, text=""):
    command = [find_jdk() / "bin" / tool, *arguments]
    done = subprocess.run(command, input=text, capture_output=True, text=True, timeout=200, check=False)
    assert done.returncode == 0, done.stderr
    return done.stdout


def name_class(path):
    return re.match(r"package (.+);", path.read_text("utf-8"))[1] + "." + path.stem


def test_the_supervisor(subtests, tmp_path):
    """One test runs everything, so that only one process of pytest compiles."""
    options = ["-proc:none", "-Xlint:all", "-Werror", *(f"-J{each}" for each in QUICK_JVM)]
    run("javac", *options, "-cp", NODE_JAR, "-d", tmp_path, *(NODE_SOURCES / "tests").glob("*.java"))
    java = ("java", *QUICK_JVM, "-cp", f"{NODE_JAR}:{tmp_path}")
    output = run(*java, "aetherinfra.supervisor.Tests", tmp_path, *map(name_class, CLASSES))
    outcomes = dict(line.split("\t", 1) for line in output.splitlines())
    for path in CLASSES:
        for name in re.findall(r"void (test\w+)", path.read_text("utf-8")):
            with subtests.test(f"{path.stem}.{name}"):
                assert outcomes[f"{name_class(path)}.{name}"] == "passed"

    with subtests.test("the cases of the quorum rule"):
        cases = [case for size in SIZES for case in distinct_cases(size)]
        lines = "".join(f"{case.node} {' '.join(case.states.values())}\n" for case in cases)
        verdicts = run(*java, "aetherinfra.supervisor.QuorumCases", text=lines).split()
        assert verdicts == [str(case.may_stop).lower() for case in cases]


def test_status_explains_every_problem():
    source = (NODE_SOURCES / "supervisor/Problem.java").read_text("utf-8")
    names = re.search(r"enum Problem \{(.*?);", source, re.DOTALL)[1].split(",")
    assert {name.strip().lower().replace("_", "-") for name in names} <= CAUSES.keys()
