"""The repairs of the consensus and of the keys' permissions, each beside a control without it.

The real tests run Aether's own engine on a scripted network. The others need only a JDK.
"""

import os
import re
import shutil
import subprocess
import zipfile
from pathlib import Path

import compile_java
import pytest
from compile_java import find_jdk, run_javac

import aether_infra

HERE = Path(__file__).parent
NODE_SOURCES = Path(aether_infra.__file__).with_name("runtime") / "node"
NODE_JAR = os.environ.get("AETHER_NODE_JAR")
FAKE_ENGINE = "org.pragmatica.consensus.rabia.RabiaEngine"
CANNOT_START = "aether-infra: the node cannot start: "
CLUSTERS = 100

pytestmark = pytest.mark.skipif(not find_jdk(), reason="needs JDK 25")
needs_rc4 = pytest.mark.skipif(
    not NODE_JAR or os.environ.get("AETHER_NODE_RELEASE") != "1.0.0-rc4",
    reason="needs a real 1.0.0-rc4 in AETHER_NODE_JAR",
)


def run_java(agent, class_path, *arguments, agent_argument=""):
    options = ["-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", f"-javaagent:{agent}={agent_argument}"]
    command = [find_jdk() / "bin/java", *options, "-cp", class_path, *arguments]
    return subprocess.run(command, capture_output=True, text=True, timeout=550, check=False)


def compile_sources(sources, classes, class_path=""):
    command = [find_jdk() / "bin/javac", "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", class_path]
    subprocess.run([*command, "-d", classes, *sources], check=True, timeout=300)


@pytest.fixture(scope="module")
def declarations(tmp_path_factory):
    directory = tmp_path_factory.mktemp("declarations")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(compile_java, "SOURCES", NODE_SOURCES)
        compile_java.write_declarations(directory)
    return directory


@pytest.fixture(scope="module")
def agent(tmp_path_factory, declarations):
    classes = tmp_path_factory.mktemp("classes")
    run_javac(find_jdk(), NODE_SOURCES / "repairs", classes, "--source-path", declarations)
    compile_sources([HERE / "ClusterAgent.java"], classes, classes)
    path = tmp_path_factory.mktemp("agent") / "agent.jar"
    with zipfile.ZipFile(path, "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", "Premain-Class: ClusterAgent\n")
        for file in classes.rglob("*.class"):
            jar.write(file, file.relative_to(classes))
    return path


@pytest.fixture(scope="module")
def fake_engine(tmp_path_factory, declarations):
    """The classes of an Aether that has only what the repairs use."""
    classes = tmp_path_factory.mktemp("fake")
    sources = {
        path.name: path for each in (declarations, HERE / "fake_engine") for path in each.rglob("*.java")
    }
    compile_sources(sources.values(), classes)
    return classes


def read_ids(output, event):
    return re.findall(rf"^{event} (\S+)$", output, re.MULTILINE)


def assert_does_not_start(done, reason):
    assert (done.returncode, done.stdout) == (78, "")
    (line,) = done.stderr.splitlines()
    assert line.startswith(CANNOT_START)
    assert reason in line


def test_ids_follow_the_submissions_and_a_snapshot_blocks_older_announcements(agent, fake_engine):
    output = run_java(agent, fake_engine, FAKE_ENGINE).stdout
    submitted = read_ids(output, "submitted")
    assert len(submitted) == 5
    assert submitted == sorted(set(submitted))
    assert read_ids(output, "accepted") == submitted[2:]


def test_a_key_below_admin_reads_only_listed_routes(agent, fake_engine):
    readable = ["health", "metrics/prometheus", "nodes/status/node-1-r1"]
    closed = ["slices/config/a:b:1", "config/overrides", "events", "metrics/../config", "a-later-route"]
    paths = [*(f"/api/v1/{each}" for each in (*readable, *closed)), "/repository/a/b/1/b-1.jar"]
    output = run_java(agent, fake_engine, "org.pragmatica.aether.api.ManagementServerImpl", *paths).stdout
    assert read_ids(output, "VIEWER") == paths[: len(readable)]
    assert read_ids(output, "ADMIN") == paths[len(readable) :]


def test_an_omitted_repair_leaves_its_bug(agent, fake_engine):
    output = run_java(agent, fake_engine, FAKE_ENGINE, agent_argument="omit=batch-ids").stdout
    submitted = read_ids(output, "submitted")
    assert len(set(submitted)) == 1
    assert read_ids(output, "accepted") == submitted


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize(
    ("name", "member"),
    [
        ("rabia/RabiaEngine", "doHandleNewBatch"),
        ("rabia/RabiaEngine", "currentPhase"),
        ("StateMachine$Batch", "correlationIds"),
    ],
)
def test_a_build_that_lacks_a_member_does_not_start(agent, fake_engine, tmp_path, name, member):
    classes = shutil.copytree(fake_engine, tmp_path / "classes")
    file = classes / f"org/pragmatica/consensus/{name}.class"
    file.write_bytes(file.read_bytes().replace(member.encode(), member.upper().encode()))
    assert_does_not_start(run_java(agent, classes, FAKE_ENGINE), member)


@pytest.mark.weekly(except_first=True)
@pytest.mark.parametrize("argument", ["omit=batch-ids,typo", "typo"])
def test_a_wrong_argument_does_not_start(agent, fake_engine, argument):
    assert_does_not_start(run_java(agent, fake_engine, FAKE_ENGINE, agent_argument=argument), "typo")


@pytest.mark.real
@pytest.mark.weekly
@needs_rc4
class TestRealEngine:
    @pytest.fixture(scope="class")
    @staticmethod
    def simulate(tmp_path_factory, agent):
        classes = tmp_path_factory.mktemp("scenarios")
        compile_sources((HERE / "consensus").glob("*.java"), classes, NODE_JAR)

        def run(*scenario, omit=""):
            class_path = f"{NODE_JAR}{os.pathsep}{classes}"
            done = run_java(agent, class_path, "Scenarios", *scenario, agent_argument=omit and f"omit={omit}")
            assert done.returncode == 0, done.stderr
            return {name: int(value) for name, value in re.findall(r"RESULT (\w+) (\d+)", done.stdout)}

        return run

    @pytest.mark.parametrize(
        ("scenario", "repair"), [("equal-writes", "batch-ids"), ("late-announcement", "late-batches")]
    )
    def test_two_survivors_keep_committing(self, simulate, scenario, repair):
        control = simulate(scenario, omit=repair)
        assert control["stuck"] > 0
        assert control["spins"]
        repaired = simulate(scenario)
        assert repaired["stuck"] == 0
        assert not repaired["spins"]

    def test_random_replacements_never_stall_diverge_or_repeat_a_write(self, simulate):
        assert simulate("replacements", "20", omit="batch-ids,late-batches")["stalled"] > 0
        outcomes = simulate("replacements", str(CLUSTERS))
        assert outcomes == {"healthy": CLUSTERS, "stalled": 0, "diverged": 0, "repeated": 0}
