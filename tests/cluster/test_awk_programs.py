"""Each awk program of the supervisor, as the nodes get it, with every awk of an image."""

import os
import shutil
import subprocess
from pathlib import PurePosixPath

import pytest
from attrs import field, frozen
from supervisor_files import read_sources, write_confined_supervisor

PROGRAMS = {PurePosixPath(path).stem: path for path in read_sources() if path.endswith(".awk")}


@frozen
class Example:
    """A run of a program. `|` separates lines, and the output's order does not count."""

    programs: str
    given: str
    printed: str
    variables: dict[str, object] = field(factory=dict)
    status: int = 0


def slice_rows(number: int, artifact: str, version: str, *states: str) -> str:
    values = {"artifact": artifact, "version": version, "targetInstances": 3, "minInstances": 3}
    rows = [f"slices\t{number}\t{name}\t{value}" for name, value in values.items()]
    for index, state in enumerate(states):
        instance = f"slices\t{number}\tinstances\t{index}"
        rows += [f"{instance}\tnodeId\t{'abc'[index]}", f"{instance}\tstate\t{state}"]
    return "|".join(rows)


HEAP = "jvm_gc_live_data_size_bytes 7.9E8|jvm_gc_max_data_size_bytes 1.0E9"
APPLIED = "aether-infra.desired\t{0};r|aether-infra.applied\t{1}|end|"
EMPTY_DISKS = "aether-infra.node.a\t0 ok 9|aether-infra.node.b\t0 ok 9|"
FOLLOWING = {"quorum": 2, "needs_applied": "yes"}
LIFECYCLES = "0\tnodeId\ta|0\tupdatedAt\t1798800000001|1\tupdatedAt\t1798800000002|1\tnodeId\tb"
WORKERS = "aether-infra.desired\t7;r|aether-infra.worker.a\t- {} 6;;;|aether-infra.worker.b\t- {} 7;;;"
TURN = {"own": "b", "generation": 7}
LAG = {"now": 500, "timeout": 100, "longest": 900, "unhindered": 100}
EXAMPLES = [
    Example("worker-reports rank-worker", WORKERS.format("serving", "serving"), "1 1 free 0 ", TURN),
    Example("worker-reports rank-worker", WORKERS.format("failed", "switching"), "1 0 granted 1 ", TURN),
    Example("worker-reports rank-worker", WORKERS.format("switching", "switching"), "1 0 taken 0  a", TURN),
    Example("worker-reports time-workers", WORKERS.format("serving", "serving"), "a:6 500 -", LAG),
    Example(
        "worker-reports time-workers",
        WORKERS.format("serving", "serving") + "|a:6 400 -",
        "a:6 400 overdue",
        LAG,
    ),
    Example("worker-reports time-workers", WORKERS.format("stopped", "serving") + "|a:6 400 -", "", LAG),
    Example(
        "slice-libraries",
        "[shared]|g:a:^1.0|../g:b:1|[slices]|g:c:1|[infra]|g:d:[2.0,3.0)\r",
        "g:a:1.0|g:d:2.0",
    ),
    Example("bytes-to-mib", "jvm_gc_max_data_size_bytes 8.589934592E9", "8192"),
    Example("bytes-to-mib", "jvm_gc_max_data_size_bytes -1.0", ""),
    Example("lifecycle-time", LIFECYCLES, "1798800000002", {"node": "b"}),
    Example("lifecycle-time", LIFECYCLES, "0", {"node": "c"}),
    Example(
        "artifacts assess-instances",
        "slices\t0\tg:x:1|other g:x:1 3 3 ACTIVE|run g:x:2 1 3 3 3 LOADING",
        "yes no 1 no no g:x:2",
    ),
    Example(
        "artifacts assess-instances",
        "other g:x:1 3 3 ACTIVE|run g:x:2 1 3 3 3 LOADING",
        "no no 0 no no g:x:2",
    ),
    Example("agree-on-record", APPLIED.format(9, 9) + APPLIED.format(2, 2) * 2, "2;r", FOLLOWING),
    Example("agree-on-record", APPLIED.format(2, 2) + "end|end", "", FOLLOWING),
    Example("agree-on-record", APPLIED.format(2, 0) * 3, "", FOLLOWING),
    Example("agree-on-record", APPLIED.format(2, 0) * 3, "2;r", {"quorum": 2}),
    Example("agree-on-record", f"{EMPTY_DISKS}end|" * 2, "0", FOLLOWING),
    Example("agree-on-record", f"{EMPTY_DISKS}aether-infra.node.c\t4 ok 9|end|" * 3, "", FOLLOWING),
    Example("agree-on-record", "aether-infra.node.a\t0 ok 9|end|" * 3, "", FOLLOWING),
    Example(
        "artifacts worker-rows",
        "current g:a:1 g:a:1 0 0 s|current g:a:1 g:x:1 3 1 s|current g:a:1 g:lib:1 0 0 s|previous g:a:0 g:x:0 3 0 s"
        "|current ../g:a:1 g:x:1 3 0 s",
        "g:a g:a:1 g:x:1 1 s|g:a g:a:1 g:lib:1 - s",
    ),
    Example(
        "own-slices",
        slice_rows(0, "g:x:1", "1", "LOADING") + "|" + slice_rows(1, "g:y:1", "1"),
        "g:x:1 LOADING",
    ),
    Example(
        "complete-keys",
        "a;b:n;;c:n:admin; d:n:r,s:admin ;e:n:r:;:n:r:ADMIN;f:n:r:ADMIN;f:m",
        "a:key-1:service:VIEWER;b:n:service:VIEWER;c:n:admin:VIEWER;d:n:r,s:ADMIN;e:n:r:VIEWER;f:m:service:VIEWER;",
    ),
    Example(
        "nearest-address",
        "-- 127.0.0.1|/32 host LOCAL|-- 172.16.0.7|/32 link BROADCAST"
        "|-- 172.16.9.5|/32 host LOCAL|-- 172.17.0.1|/32 host LOCAL",
        "172.16.9.5",
        {"peer": "172.16.0.4"},
    ),
    Example("decide-node", "state:connected joined:yes quorum:yes", "yes "),
    Example(
        "decide-node",
        "state:connected stuck:yes writes:yes inactive:g:x:1",
        "no repair it does not run g:x:1",
    ),
    Example("read-status", "cluster\tnodes\t0\tid\tb|nodeId\tb|leader\ta", "a|b"),
    Example(
        "node-metrics",
        'a{route="/api/slices"} 1|a{route="/repository/g/x"} 1|a{route="/api/blueprint/g:x:1"} 1'
        '|a{route="/api/config/aether-infra.lock.5f"} 1',
        'a{route="/api/slices"} 1',
    ),
    Example("heap-figures", HEAP, "753 0 953"),
    Example("heap-figures", f"{HEAP}|aether_infra_stored_bytes 33554432", "753 32 953"),
    Example("json-rows", '{"a": [1, {"b": "x y"}],|"c": null}', "a\t0\t1|a\t1\tb\tx y|c\tnull"),
    Example("json-rows", '{"a": [1', "", status=1),
    Example("select-rows", "a\t1\tx|a\t01\ty|a\t1\tb\tz|b\t1\tw", "x|w", {"path": "* 1"}),
    Example(
        "select-fields",
        "routes\t0\tpath\t/a|routes\t0\tmethod\tGET|routes\t0\tnodes\t0\ta|other\t1\tpath\t/b",
        "GET /a",
        {"list": "routes", "first": "method", "second": "path"},
    ),
    Example("lower-case-variables", "", "http_proxy"),
    Example("jar-path", "org.example:a.b:1.0", "org/example/a.b/1.0/a.b-1.0.jar"),
    Example(
        "convert-format-1",
        "slice g:x:1|blueprint g:a:1|blueprint g:b:1",
        "1;current g:a:1 g:a:1 0 0 - g:a:1;current g:a:1 g:x:1 3 0 - g:x:1;current g:b:1 g:b:1 0 0 - g:b:1",
    ),
    Example("convert-format-1", "slice g:x:1", ""),
    Example(
        "artifacts adopt-applications",
        "current g:a:1 old|previous g:b:1 kept|current infra.aether:evict:1 x|have g:a:2 g:x:2 5|have g:c:1 g:y:1 1",
        "7;previous g:b:1 kept;current g:a:2 g:a:2 0 0 - g:a:2;current g:a:2 g:x:2 5 0 - g:x:2",
        {"generation": 7, "adopted": "g:a:2"},
    ),
    Example(
        "wanted-slices",
        "current g:a:2 g:a:2 0 0|current g:a:2 g:x:2 2 1|previous g:a:1 g:x:1 2 0",
        "want g:a:2 g:x:2 2 1|previous g:a:1",
        {"everywhere": ""},
    ),
    Example("wanted-slices", "current g:a:2 g:x:2 2 1", "want g:a:2 g:x:2 5 1", {"everywhere": 5}),
    Example("select-stage", "want a x 3 2|want a y 3 10|want b z 3 0", "x 2", {"id": "a", "last": 9}),
    Example("select-stage", "want a x 5 0", "x 2", {"id": "a", "last": 0, "nodes": 3}),
    Example("select-stage", "want a x 3 2|want a y 3 10", "x 3|y 3", {"id": "a", "last": "all"}),
    Example(
        "blueprint-toml",
        "g:x:1 3",
        'id = "g:a:1"|[[slices]]|artifact = "g:x:1"|instances = 3|minAvailable = 3',
        {"id": "g:a:1", "pinned": "yes"},
    ),
    Example("locks-expired", "a\thold 5 10|b\thold 5", "", {"age": 59, "fallback": 60}, status=1),
    Example("locks-expired", "a\thold 5 10|b\thold 5", "", {"age": 60, "fallback": 60}),
    Example(
        "slice-facts",
        "|".join(
            [slice_rows(0, "g:x:2", "2", "ACTIVE", "LOADING", "UNLOADING"), slice_rows(1, "g:x:1", "2")]
        ),
        "other g:x:1 0 0 NONE|run g:x:2 1 2 3 3 LOADING",
        {"node": "b", "minimums": "yes"},
    ),
    Example(
        "slice-facts",
        "aether-infra.inactive.a\tg:x:1|" + slice_rows(0, "g:x:1", "2", "ACTIVE"),
        "run g:x:1 0 1 3 - NONE|lost g:x:1",
        {"node": "b", "minimums": ""},
    ),
    Example(
        "artifacts assess-instances", "slices\t0\tx|run x 1 1 1 1 ACTIVE", "yes yes 1 no yes", {"core": 3}
    ),
    Example(
        "artifacts assess-instances",
        "run x 3 3 3 3 ACTIVE|run y 2 2 3 3 NONE",
        "no no 0 yes no x y",
        {"core": 3},
    ),
    Example(
        "artifacts assess-applications",
        "want g:a:1 x|want g:b:1 y|want g:c:1 z|run x 3 3 5|run y 2 3 3",
        "g:a 1 1|g:b 1 0|g:c 0 0",
        {"nodes": 3},
    ),
    Example(
        "application-metrics",
        "g:a 1 0",
        'aether_infra_application_running{application="g:a"} 1|aether_infra_application_complete{application="g:a"} 0',
    ),
    Example(
        "artifacts read-facts plan-applications",
        "want g:a:1 g:x:1 3 2|want g:a:1 g:y:1 3 10|run g:z:1 1 1 1 1",
        "start g:a:1 2|evict g:z:1",
        {"is_applied": "yes"},
    ),
    Example(
        "stalled-applications",
        "overdue a|overdue b|overdue c|wait a for x|reset b all|ignore c|start d all",
        "a waits for x;b waits for Aether to reset it: see the log of the leader",
    ),
    Example(
        "stalled-applications", "overdue a|reset a", "a waits for Aether to restore its number of instances"
    ),
    Example("count-most-frequent", " a b a c", "2"),
    Example("sum-cpu-ticks", "1 (a) b) S 0 1 1 0 -1 0 9 9 9 9 3000000000 200 30 4 20", "3000000234"),
    Example("planned-since", "a 5|a 10|b 10|-|ignore a|ignore b", "a 5|b 9", {"time": 9}),
    Example(
        "failure-cause",
        "0\ttype\tDEPLOYMENT_FAILED|0\tdetails\treason\told|1\ttype\tDEPLOYMENT_FAILED|1\tdetails\treason\tnew; 1%"
        "|2\ttype\tNODE_FAILED|2\tdetails\treason\tother",
        "new%3B 1%25",
    ),
    Example("planned-since", "a 5|b 6|-|wait a for x|start a all|start c all", "a 5|c 9", {"time": 9}),
    Example(
        "recent-actions",
        "|95 reset a all|97 reset b 0|81 reset c|80 start d all",
        "97 reset b 0|81 reset c",
        {"time": 100, "slow": 20, "fast": 4},
    ),
]


@pytest.mark.parametrize("awk", ["mawk", "gawk", "busybox awk"])
@pytest.mark.parametrize("example", EXAMPLES, ids=lambda example: example.programs.split()[-1])
def test_example(awk: str, example: Example) -> None:
    if not shutil.which(awk.partition(" ")[0]):
        pytest.skip(f"needs {awk}")
    names = ["protocol", *example.programs.split()]
    files = [f"-f{write_confined_supervisor() / PROGRAMS[name]}" for name in names]
    variables = [f"-v{name}={value}" for name, value in example.variables.items()]
    result = subprocess.run(
        [*awk.split(), *variables, *files],
        input=example.given.replace("|", "\n"),
        env={"PATH": os.environ["PATH"], "http_proxy": "", "Mixed_case": ""},
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert (result.returncode, result.stderr) == (example.status, "")
    assert sorted(result.stdout.splitlines()) == sorted(filter(None, example.printed.split("|")))


def test_every_program_has_an_example() -> None:
    tested = {name for example in EXAMPLES for name in example.programs.split()}
    assert tested == PROGRAMS.keys() - {"protocol"}
