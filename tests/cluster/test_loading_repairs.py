"""A node runs with its other agents whatever becomes of the repairs, and reports whether it has them."""

from __future__ import annotations

import gzip
import json
from base64 import b64encode
from hashlib import sha1

import pytest

from aether_infra.cluster.repairs import TAKE_ARGUMENT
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
    state = "failed" if cause else "applied"
    assert f"report: [service=absent][web=absent carriers=ok][repairs={state} heap=1536]." in printed
    assert (f"the repairs have no effect: {cause}" in printed) == bool(cause)


WEB_ENCODED = b64encode(gzip.compress(b"WEB", mtime=0)).decode()
BOTH = {"AETHER_INFRA_REPAIRS": ENCODED, "AETHER_INFRA_WEB_REPAIRS": WEB_ENCODED}
WEB_AGENT = (
    "(echo loaded; if [ -e web-repairs.jar ]; then grep -qx WEB web-repairs.jar && {}; else echo applied; fi)"
)
APPLY = "echo applied && echo web: applied"


@pytest.mark.parametrize(
    ("agent", "variables", "cause"),
    [
        (APPLY, {}, ""),
        (APPLY, {"AETHER_INFRA_WEB_REPAIRS_SHA1": sha1(WEB_ENCODED.encode()).hexdigest()}, ""),  # noqa: S324
        (APPLY, {"AETHER_INFRA_WEB_REPAIRS_SHA1": "0" * 40}, "their stored copy has the wrong digest"),
        (APPLY, {"AETHER_INFRA_WEB_REPAIRS": WEB_ENCODED[:-8]}, "unpacking them needs"),
        ("echo applied && echo web: unknown class", {}, "unknown class"),
        ("echo applied", {}, "they have not run in the node"),
        ("false", {}, "Java has exited"),
        ("echo applied && false", {}, "Java has exited"),
    ],
)
def test_the_other_repairs_stay_whatever_becomes_of_the_web_repairs(shell, agent, variables, cause):
    java = JAVA.format(WEB_AGENT.format(agent)) + 'echo "inherits$AETHER_INFRA_WEB_REPAIRS."'
    if agent == "echo applied":  # This process must not look as if it had crashed.
        java += "; touch joined"
    printed = shell(MAIN + RUN, "", BOTH | variables, command=java)
    assert printed.count("runs.") == printed.count("inherits.") == 1
    assert f"[web={'failed' if cause else 'applied'} carriers=ok][repairs=applied heap=1536]." in printed
    assert (f"the web repairs have no effect: {cause}" in printed) == bool(cause)


SERVICE_ENCODED = b64encode(gzip.compress(b"SERVICE", mtime=0)).decode()
ALL = BOTH | {"AETHER_INFRA_SERVICE_REPAIRS": SERVICE_ENCODED}
SERVICE_AGENT = (
    "if [ -e service-repairs.jar ]; then grep -qx SERVICE service-repairs.jar && {}; else " + APPLY + "; fi"
)
APPLY_ALL = f"{APPLY} && echo service: applied"


@pytest.mark.parametrize(
    ("agent", "variables", "cause"),
    [
        (APPLY_ALL, {}, ""),
        (
            APPLY_ALL,
            {"AETHER_INFRA_SERVICE_REPAIRS_SHA1": "0" * 40},
            "their stored copy has the wrong digest",
        ),
        (APPLY_ALL, {"AETHER_INFRA_SERVICE_REPAIRS": SERVICE_ENCODED[:-8]}, "unpacking them needs"),
        (f"{APPLY} && echo service: unknown class", {}, "unknown class"),
        ("false", {}, "Java has exited"),
    ],
)
def test_the_web_repairs_stay_whatever_becomes_of_the_service_repairs(shell, agent, variables, cause):
    java = JAVA.format(WEB_AGENT.format(SERVICE_AGENT.format(agent)))
    java += 'echo "inherits$AETHER_INFRA_SERVICE_REPAIRS."'
    printed = shell(f"{MAIN}{RUN}describe_jvm", "", ALL | variables, command=java)
    assert printed.count("runs.") == printed.count("inherits.") == 1
    state = "failed" if cause else "applied"
    assert f"[service={state}][web=applied carriers=ok][repairs=applied heap=1536]." in printed
    assert printed.count(f"the service repairs have no effect: {cause}") == bool(cause)


def test_the_agent_stays_if_the_web_repairs_end_java_beside_the_service_repairs(shell):
    printed = shell(MAIN + RUN, "", ALL, command=JAVA.format(WEB_AGENT.format("false")))
    assert printed.count("runs.") == 1
    assert "[service=failed][web=failed carriers=ok][repairs=applied heap=1536]." in printed


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        pytest.param("AETHER_INFRA_SERVICE_REPAIRS=a+/= run 'a b'", "a+/= 2 run", id="the whole command"),
        pytest.param("AETHER_INFRA_SERVICE_REPAIRS=a", "a 0", id="without a command of the user's"),
        pytest.param("A=b run", "2 A=b", id="only the script has been copied"),
        pytest.param("", "0", id="no arguments"),
    ],
)
def test_a_pod_takes_only_the_archive_from_its_arguments(shell, arguments, expected):
    printed = shell(f"set -- {arguments}\n{TAKE_ARGUMENT}\necho $AETHER_INFRA_SERVICE_REPAIRS $# $1")
    assert printed.strip() == expected


def test_the_web_repairs_of_an_earlier_container_are_not_loaded(shell):
    leftover = 'echo WEB >"$TMP/web-repairs.jar"'
    java = JAVA.format(WEB_AGENT.format("echo stale"))
    printed = shell(f"{MAIN}\n{leftover}{RUN}", "", {"AETHER_INFRA_REPAIRS": ENCODED}, command=java)
    assert "[web=absent carriers=ok][repairs=applied" in printed


def test_a_node_reports_that_it_lacks_its_carrier_threads(shell):
    java = JAVA.format(WEB_AGENT.format(f"{APPLY} && echo carriers: unable to create native thread"))
    printed = shell(f"{MAIN}{RUN}describe_jvm", "", BOTH, command=java)
    assert "[web=applied carriers=failed][repairs=applied" in printed
    assert printed.count("without its carrier threads: unable to create native thread") == 1


def test_a_node_without_them_reports_nothing(shell):
    printed = shell(MAIN + RUN, command=JAVA.format("false"))
    assert "runs." in printed
    assert "report: ." in printed
    assert "repairs" not in printed


def test_a_command_that_always_fails_is_repeated_once_for_each_agent(shell):
    printed = shell(MAIN + RUN, "", {"AETHER_INFRA_REPAIRS": ENCODED}, command="echo attempt; exit 1")
    assert printed.count("attempt") == 3


REPORT = "[service=absent][web=absent carriers=ok][repairs=applied heap=0]"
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
    printed = supervisor(f"{CLUSTER}{commands}; report_jvm", AETHER_INFRA_REPAIRS=ENCODED)
    assert printed == " ".join(map(write, times))


def test_a_failed_write_is_repeated(supervisor):
    commands = f"{CLUSTER}writes=false; report_jvm >/dev/null; writes=true; report_jvm"
    assert supervisor(commands, AETHER_INFRA_REPAIRS=ENCODED) == write(7)
