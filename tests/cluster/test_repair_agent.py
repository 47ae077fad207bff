"""The repair agent changes everything or nothing. `tests/integration/repairs/` runs it on Aether's real classes."""

import shutil
import subprocess
from pathlib import Path

import pytest
from compile_java import find_jdk, write_declarations
from repair_options import pack_agent, read_repair_classes

from aether_infra.bundle.archive import REPAIRS_JAR

pytestmark = [pytest.mark.further, pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")]
FAKES = Path(__file__).with_name("repair_agent")
AGENT = "-javaagent:agent.jar=repairs:repairs.txt"
PROGRAM = "org.pragmatica.lang.PromiseImpl"
UNREPAIRED = "lost 6\n"
JAVA_17 = 61
"""The version of its class files, which is their eighth byte."""


def run(directory, tool, *arguments):
    command = [find_jdk() / "bin" / tool, "-cp", ".:agent.jar", *arguments]
    return subprocess.check_output(command, cwd=directory, text=True, timeout=300)


@pytest.fixture(scope="module")
def compiled(tmp_path_factory):
    directory = tmp_path_factory.mktemp("classes")
    declarations = tmp_path_factory.mktemp("declarations")
    write_declarations(declarations)
    shutil.copyfile(REPAIRS_JAR, directory / "agent.jar")
    (directory / "promise.jar").write_bytes(pack_agent("repairs.OnlyPromise", {}))
    run(directory, "javac", "-d", ".", "--source-path", declarations, *FAKES.glob("*.java"))
    return directory


@pytest.fixture
def node(compiled, tmp_path):
    return shutil.copytree(compiled, tmp_path / "node")


def read_failure(node, program=PROGRAM):
    """Start the shipped agent, which must end the JVM before the program runs."""
    with pytest.raises(subprocess.CalledProcessError) as failure:
        run(node, "java", AGENT, program)
    assert (failure.value.returncode, failure.value.output) == (1, "")
    loaded, error = (node / "repairs.txt").read_text().splitlines()
    assert loaded == "loaded"
    return error


def test_a_known_class_is_repaired(node):
    assert run(node, "java", "-javaagent:promise.jar=java.lang.Object", PROGRAM) == "lost 0\n"


def test_nothing_runs_if_a_class_is_missing(node):
    assert read_failure(node).endswith("is not on the class path")


@pytest.mark.parametrize(
    ("name", "method", "expected"),
    [
        ("PromiseImpl", b"processActions", "PromiseImpl lacks processActions ()V"),
        ("PromiseImpl$CompletionFold", b"push", "uses PromiseImpl.push 0 times instead of 1"),
    ],
)
def test_a_class_that_differs_is_reported(node, name, method, expected):
    path = node / f"org/pragmatica/lang/{name}.class"
    path.write_bytes(path.read_bytes().replace(method, method.upper()))
    assert read_failure(node, "PrintingEngine").endswith(expected)


def test_nothing_changes_if_one_class_is_already_loaded(node):
    printed = run(node, "java", f"-javaagent:promise.jar={PROGRAM}$CompletionFold", PROGRAM)
    assert printed == f"another agent has already loaded {PROGRAM}$CompletionFold\n{UNREPAIRED}"


def count_carriers(node, access):
    (node / "carriers.jar").write_bytes(pack_agent("repairs.OnlyCarriers", {}))
    options = [f"-javaagent:carriers.jar={access}", "-Djdk.virtualThreadScheduler.parallelism=12"]
    return run(node, "java", *options, "repairs.OnlyCarriers").splitlines()


def test_the_configured_carriers_start_before_the_program(node):
    assert count_carriers(node, "open") == ["12 carriers"]


def test_a_jvm_that_hides_its_scheduler_warns_and_goes_on(node):
    warning, count = count_carriers(node, "closed")
    assert warning.startswith("carriers: ")
    assert count == "0 carriers"


def test_a_jvm_that_is_too_old_says_so(node):
    """Every class that Java 17 cannot load becomes too new for this JVM."""
    classes = {name: bytearray(content) for name, content in read_repair_classes().items()}
    for content in classes.values():
        if content[7] > JAVA_17:
            content[7] = 255
    (node / "agent.jar").write_bytes(pack_agent("Agent", classes))
    assert "UnsupportedClassVersionError" in read_failure(node)


@pytest.mark.parametrize(
    ("sent", "received"),
    [
        pytest.param("propose:5 vote:5 confirm:5 decide:5", "", id="nothing before the copy"),
        pytest.param("propose:5 vote:5 confirm:5 copy:5", "copy:5 propose:5 vote:5 confirm:5", id="then all"),
        pytest.param("decide:6 decide:5 copy:5 decide:7", "copy:5 decide:5 decide:6 decide:7", id="in order"),
        pytest.param("write:3 write:4 write:5 decide:3 copy:5 decide:4", "copy:5 write:5", id="none twice"),
        pytest.param("copy:5 decide:200 decide:6", "copy:5 decide:200", id="a forgotten phase"),
        pytest.param("copy:5 erase:0 decide:6 copy:6", "copy:5 copy:6 decide:6", id="a lost quorum"),
        pytest.param("decide:500 copy:0 decide:0", "copy:0 decide:0", id="an earlier cluster"),
    ],
)
def test_a_node_copies_the_state_before_it_votes(compiled, sent, received):
    assert run(compiled, "java", "PrintingEngine", *sent.split()).split() == received.split()
