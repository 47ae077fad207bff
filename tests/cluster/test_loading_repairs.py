"""A node runs with its other agents whatever becomes of the repairs, and reports whether it has them."""

from __future__ import annotations

import gzip
import json
from base64 import b64encode
from hashlib import sha1

import pytest

from aether_infra.cluster.supervisor import read_source

ENCODED = b64encode(gzip.compress(b"JAR", mtime=0)).decode()
MAIN = read_source("start-node.sh").partition("\njava=''")[0].replace("/tmp/", "/SANDBOX/")  # noqa: S108
RUN = """
    watch_node() { :; }; keep_node_applications() { :; }; save_notes() { :; }; supervise_for() { wait "$java"; }
    mkdir "$TMP/health" "$TMP/parts"; exec 2>&1
    echo jvm_gc_max_data_size_bytes 1.610612736E9 >"$TMP/health/metrics.txt"
    cd "$TMP"; run_node sh -c "$command"
    touch joined-once; describe_jvm; echo "report: $jvm_report."
"""
JAVA = """
    case $JAVA_TOOL_OPTIONS in *repair-agent.jar*metrics-agent.jar*)
        grep -qx JAR repair-agent.jar && {} >repair-agent.txt || exit ;;
    esac
    case $JAVA_TOOL_OPTIONS in *metrics-agent.jar*) echo applied >metrics-agent.txt ;; *) exit ;; esac
    echo "runs$AETHER_INFRA_REPAIRS."
"""


@pytest.mark.parametrize(
    ("agent", "variables", "cause"),
    [
        ("echo applied", {}, ""),
        ("echo applied", {"AETHER_INFRA_REPAIRS_SHA1": sha1(ENCODED.encode()).hexdigest()}, ""),  # noqa: S324
        ("echo applied", {"AETHER_INFRA_REPAIRS_SHA1": "0" * 40}, "their stored copy has the wrong digest"),
        ("echo applied", {"AETHER_INFRA_REPAIRS": "AAAA"}, "unpacking them needs"),
        ("echo unknown class", {}, "unknown class"),
        ("false", {}, "Java has exited"),
        ("(echo loaded; false)", {}, "Java has exited"),
    ],
)
def test_the_node_runs_once_with_its_other_agent(shell, agent, variables, cause):
    printed = shell(
        MAIN + RUN, "", {"AETHER_INFRA_REPAIRS": ENCODED, **variables}, command=JAVA.format(agent)
    )
    assert printed.count("runs.") == 1
    assert f"report: [repairs={'failed' if cause else 'applied'} heap=1536]." in printed
    assert (f"the repairs have no effect: {cause}" in printed) == bool(cause)


def test_a_node_without_them_reports_nothing(shell):
    printed = shell(MAIN + RUN, command=JAVA.format("false"))
    assert "runs." in printed
    assert "report: ." in printed
    assert "repairs" not in printed


def test_a_command_that_always_fails_is_repeated_once_for_each_agent(shell):
    printed = shell(MAIN + RUN, "", {"AETHER_INFRA_REPAIRS": ENCODED}, command="echo attempt; exit 1")
    assert printed.count("attempt") == 3


REPORT = "[repairs=applied heap=0]"
CLUSTER = """
    create joined-once connected; echo applied >"$REPAIRS_REPORT"
    updated_at=7 keys='{}'
    get() {
        if [ "$2" = "$API_LIFECYCLES" ]; then echo '[{"nodeId":"b","updatedAt":'$updated_at'}]'; else echo "$keys"; fi
    }
    change_jvm_key() { echo "$report_host" "${5:-$3 $1}"; "$writes"; }
"""


def write(host: str, node: str, time: int) -> str:
    return f'{host} {{"key":"aether-infra.jvm.{node}","value":"{time} {REPORT}"}}'


def with_keys(*nodes: str) -> str:
    keys = {f"aether-infra.jvm.{node}": f"7 {REPORT}" for node in nodes}
    return f"keys='{json.dumps(keys)}'"


@pytest.mark.parametrize(
    ("commands", "times"),
    [
        pytest.param("report_jvm", [7], id="once"),
        pytest.param(with_keys("b"), [], id="unchanged"),
        pytest.param("flags_c=quiet", [], id="a peer starts"),
        pytest.param("writes=false; report_jvm", [7, 7], id="a failed write"),
        pytest.param("report_jvm; clock=60 updated_at=8", [7, 8], id="a new lifecycle state"),
    ],
)
def test_a_core_node_writes_only_changes(supervisor, commands, times):
    printed = supervisor(f"{CLUSTER}{commands}; report_jvm", AETHER_INFRA_REPAIRS=ENCODED)
    assert printed == " ".join(write("127.0.0.1", "b", time) for time in times)


def test_a_forwarding_worker_reports_through_a_core_node_and_removes_former_workers(supervisor):
    commands = f"{CLUSTER}{with_keys('a', 'other', 'gone')}; down a; view_b='b b c w other'; report_jvm"
    printed = supervisor(commands, "w", AETHER_INFRA_REPAIRS=ENCODED)
    assert printed == f"b DELETE /api/config/aether-infra.jvm.gone {write('b', 'w', 0)}"


@pytest.mark.parametrize(
    ("status", "expected"), [('{"nodeId":"worker-7"}', write("a", "worker-7", 0)), ("", "")]
)
def test_a_worker_with_a_generated_id_reports_only_under_that_id(supervisor, status, expected):
    respond = (
        f"""get() {{ if [ "$1$2" = "127.0.0.1$API_STATUS" ]; then echo '{status}'; else echo {{}}; fi; }}"""
    )
    commands = f"{CLUSTER}{respond}; NODE_ID=''; report_jvm"
    assert supervisor(commands, "w", AETHER_INFRA_REPAIRS=ENCODED) == expected
