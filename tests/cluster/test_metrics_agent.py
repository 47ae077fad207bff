"""Without the repairs, a JVM runs whatever becomes of this agent. `test_real_clusters.py` has its effect on a node."""

import shutil
import subprocess

import pytest
from supervisor_files import confine, read_source

from aether_infra.bundle.archive import REPAIRS_JAR
from aether_infra.cluster.cluster import AetherCluster

PROGRAM = """class Program {
    public static void main(String[] arguments) throws Exception {
        for (Thread each : Thread.getAllStackTraces().keySet()) {
            if (each.getClass().getName().equals("MetricsAgent")) each.join();
        }
        System.out.println("runs with " + System.getProperty("own"));
    }
}"""
MAIN = confine(read_source("start-node.sh")).partition("\njava=''")[0]
RUN = """
    watch_node() { :; }; keep_node_applications() { :; }; save_notes() { :; }; supervise_for() { wait "$java"; }
    mkdir "$TMP/health" "$TMP/parts"; exec 2>&1
    run_node sh -c "$command"
    touch "$TMP/joined-once"; is_agent_failing
"""
NO_EFFECT = "the metrics agent has no effect: "


@pytest.fixture(scope="module")
def classes(tmp_path_factory):
    if not shutil.which("javac"):
        pytest.skip("needs a JDK")
    source = tmp_path_factory.mktemp("program") / "Program.java"
    source.write_text(PROGRAM)
    subprocess.run(["javac", source], check=True, timeout=300)
    return source.parent


@pytest.mark.further
@pytest.mark.parametrize(
    ("before", "cause"),
    [
        pytest.param(":", "java.lang.ClassNotFoundException", id="another program"),
        pytest.param("true >$TMP/repairs.jar", "it has not run", id="cannot load"),
    ],
)
def test_a_custom_command_runs_once_and_keeps_its_options(shell, classes, before, cause):
    environment = AetherCluster(name="shop").environment("a:a:1", "a")
    environment |= {"JAVA_TOOL_OPTIONS": "-Down='a b'"}
    commands = f"""cp {REPAIRS_JAR} "$TMP"; SUPERVISOR=$TMP/supervisor
        command="{before}; java -cp {classes} Program"\n{MAIN}{RUN}"""
    printed = shell(commands, "", environment, repairs="off")
    assert printed.count("runs with a b") == 1
    assert NO_EFFECT + cause in printed
    assert "-javaagent" in printed


def test_an_agent_that_has_worked_is_no_problem(shell):
    assert NO_EFFECT not in shell(f'command="echo applied >$AGENT_REPORT"\n{MAIN}{RUN}')


def test_a_command_that_always_fails_is_repeated_only_once(shell):
    assert shell(MAIN + RUN, repairs="off", command="echo attempt; exit 1").count("attempt") == 2
