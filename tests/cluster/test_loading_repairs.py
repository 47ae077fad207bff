"""How a supervisor loads and reports the repairs. `integration/cluster/test_refused_starts.py` has whole containers."""

import json

import pytest
from supervisor_files import confine, read_source

MAIN = confine(read_source("start-node.sh")).partition("\njava=''")[0]
RUN = """
    watch_node() { :; }; keep_node_applications() { :; }; save_notes() { :; }; supervise_for() { wait "$java"; }
    pause() { :; }; list_java_modules() { echo java.instrument@25; }
    mkdir "$TMP/health" "$TMP/parts"; exec 2>&1
    echo jvm_gc_max_data_size_bytes 1.610612736E9 >"$TMP/health/metrics.txt"
    cd "$TMP"; run_node sh -c "$command"
    touch joined-once; describe_jvm; describe_jvm; echo "report: $jvm_report."
"""
JAVA = """
    case $JAVA_TOOL_OPTIONS in *=repairs:*=metrics:*) printf '{}' >repair-agent.txt && echo repairs ;; esac
    echo applied >metrics-agent.txt
"""
APPLIED = "[service=applied][web=applied carriers={}][repairs=applied heap={}]"


@pytest.mark.parametrize(
    ("repairs", "report"),
    [("on", APPLIED.format("ok", 1536)), ("off", "[repairs=off heap=1536]")],
)
def test_the_repairs_load_before_the_other_agents_and_are_reported(shell, repairs, report):
    printed = shell(MAIN + RUN, repairs=repairs, command=JAVA.format(r"loaded\napplied\n")).splitlines()
    assert printed[-1] == f"report: {report}."
    assert printed.count("repairs") == (repairs == "on")


def test_a_node_reports_that_it_lacks_its_carrier_threads(shell):
    java = JAVA.format(r"loaded\ncarriers: unable to create native thread\napplied\n")
    printed = shell(MAIN + RUN, repairs="on", command=java)
    assert APPLIED.format("failed", 1536) in printed
    assert printed.count("without its carrier threads: unable to create native thread") == 1


def test_the_report_of_an_earlier_container_does_not_count(shell):
    leftover = 'echo applied >"$REPAIRS_REPORT"'
    printed = shell(f"{MAIN}\n{leftover}{RUN}", repairs="on", command="cat repair-agent.txt || echo gone")
    assert "gone" in printed.splitlines()


@pytest.mark.parametrize("command", ["exit 1", "echo loaded >repair-agent.txt; exit 137"])
def test_the_repairs_are_not_blamed_if_java_ends_for_another_reason(shell, command):
    printed = shell(MAIN + RUN, repairs="on", command=f"echo attempt; {command}")
    assert printed.count("attempt") == 1
    assert "the repairs of Aether" not in printed
    assert "restarting the node: Java exited with status" in printed


REPORT = APPLIED.format("ok", 0)
CLUSTER = """
    create joined-once connected; echo applied >"$REPAIRS_REPORT"
    updated_at=7 keys='{}'
    get() {
        if [ "$2" = "$API_LIFECYCLES" ]; then echo '[{"nodeId":"b","updatedAt":'$updated_at'}]'; else echo "$keys"; fi
    }
    write_override() { echo "$1 $2"; "$writes"; }
"""


def write(time: int) -> str:
    return f"aether-infra.archives.b {time} {REPORT}"


@pytest.mark.parametrize(
    ("commands", "times"),
    [
        pytest.param("report_jvm", [7], id="once"),
        pytest.param(f"keys='{json.dumps({'aether-infra.archives.b': f'7 {REPORT}'})}'", [], id="unchanged"),
        pytest.param("flags_c=quiet", [], id="a peer starts"),
        pytest.param("report_jvm; clock=60 updated_at=8", [7, 8], id="a new lifecycle state"),
    ],
)
def test_a_core_node_writes_only_changes(supervisor, commands, times):
    printed = supervisor(f"{CLUSTER}{commands}; report_jvm", repairs="on")
    assert printed == " ".join(map(write, times))


def test_a_failed_write_is_repeated(supervisor):
    commands = f"{CLUSTER}writes=false; report_jvm >/dev/null; writes=true; report_jvm"
    assert supervisor(commands, repairs="on") == write(7)
