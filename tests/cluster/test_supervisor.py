"""The supervisor's JSON reader, its decisions and its record, with every shell and awk that an image may have."""

import hashlib
import json
import os
import socket

import pytest
from aether_server import listen
from hypothesis import given, settings
from hypothesis import strategies as st
from python_executable import write_python_executable
from quorum_cases import distinct_cases
from supervisor_files import RUN_MAIN_PROGRAM, confine

from aether_infra.applications.desired import Record
from aether_infra.cluster.quorum import DOWN, UP
from aether_infra.cluster.scripts import strip_python_comments

TEXT = st.text(st.sampled_from('ab ,:{}[]"\\/\t\n&%é😀'), max_size=6)
SCALARS = st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | TEXT
DOCUMENTS = st.recursive(SCALARS, lambda inner: st.lists(inner) | st.dictionaries(TEXT, inner), max_leaves=12)


def leaves(value, path=()):
    if isinstance(value, dict | list):
        for key, item in value.items() if isinstance(value, dict) else enumerate(value):
            yield from leaves(item, (*path, str(key)))
    else:
        yield [*path, value if isinstance(value, str) else json.dumps(value)]


@pytest.mark.emulated
@given(document=DOCUMENTS, indent=st.sampled_from([None, 1, "\t\r"]), ascii_only=st.booleans())
@settings(max_examples=40)
def test_json_reader_agrees_with_python(shell, document, indent, ascii_only):
    text = json.dumps(document, indent=indent, ensure_ascii=ascii_only)
    rows = [
        [json.loads(f'"{field}"') for field in row.split("\t")]
        for row in shell("json_rows", text).split("\n")[:-1]
    ]
    assert rows == list(leaves(document))
    if isinstance(document, dict | list):
        assert shell("json_rows || echo failed", text[:-1]) == "failed\n"


def test_json_path_ignores_order_and_lookalikes(shell):
    text = (
        '{"x": {"nodes": [{"id": "no"}]}, "nodes": [{"note": "\\"id\\":\\"no\\"", "id": "a"}, {"id": "b"}]}'
    )
    assert shell("json_get 'nodes * id'", text) == "a\nb\n"


def test_python_scripts_lose_their_comments_but_not_their_code():
    source = (
        '"""Module."""\n\n\ndef f():\n    """Two\n    lines."""\n    # comment\n    return "#text"  # why\n'
    )
    assert strip_python_comments(source) == 'def f():\n    return "#text"\n'


@pytest.mark.parametrize(
    "keys",
    [
        r"v:a:service:VIEWER;k\t1:b:service:ADMIN",
        "v:a:service:VIEWER;\nk\\t1:b:service:ADMIN\n",
        r";v; ;k\t1:b:service:admin",
        "v:a:service:ADMIN;k\\t1:b:service: ADMIN\t;v:a",
    ],
)
def test_admin_key_is_found_in_any_list_that_a_node_accepts(shell, keys):
    written = shell('write_key_files; cat "$WGET_KEY_FILE-admin"', environment={"AETHER_API_KEYS": keys})
    assert written == "header = X-API-Key: k\\t1\n"


@pytest.mark.needs("wget")
def test_requests_to_nodes_ignore_the_proxy_of_the_applications(shell, tmp_path):
    with socket.socket() as proxy, listen(("127.0.0.1", 0), lambda *_: (200, b"ok ")) as node:
        proxy.bind(("127.0.0.1", 0))  # it refuses connections
        printed = shell(
            "write_key_files; get 127.0.0.1 /; admin_request /; is_serving 127.0.0.1 && echo serves",
            environment={"http_proxy": f"http://127.0.0.1:{proxy.getsockname()[1]}"},
            MANAGEMENT_PORT=node.server_port,
            WGET_KEY_FILE=tmp_path / "key",
            HEALTH_PORT=node.server_port,
        )
        node.shutdown()
    assert printed == "ok ok serves\n"


@pytest.mark.parametrize("command", ["", "java custom"])
def test_the_node_gets_the_environment_of_the_container(shell, tmp_path, command):
    """Even names that the supervisor uses itself. Java reads the quotes in `JDK_JAVA_OPTIONS`."""
    write_python_executable(tmp_path / "java", "import json, os\nprint(json.dumps(dict(os.environ)))\n")
    given = dict.fromkeys(["host", "core", "http_proxy", "LAG_TIMEOUT", "API_PROBE"], "'a' \"$b\" `c` \\\n\n")
    given |= {"JAVA_OPTS": '-Dgreeting="hello world"', "PATH": f"{tmp_path}:{os.environ['PATH']}"}
    received = json.loads(shell(f"NODE_ID=new; exec_node {command} & wait", environment=given))
    assert received.items() >= {**given, "NODE_ID": "new"}.items()
    assert received.get("JDK_JAVA_OPTIONS") == (None if command else given["JAVA_OPTS"])


@pytest.mark.parametrize("name", ["JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS"])
@pytest.mark.needs("wget")
def test_java_options_in_the_environment_reach_only_the_node(shell, tmp_path, name):
    """A JMX port would be taken when the node starts, and a heap size would stop the health server."""
    java = tmp_path / "java"
    java.write_text(f'#!/bin/sh\necho "$1=${name}" >>{tmp_path}/started\n', encoding="utf-8")
    java.chmod(0o755)
    commands = "report_node() { :; }; prepare_node; wait; exec_node java node & wait"
    variables = {name: "-Xms1g", "AETHER_API_KEYS": "key:me:service:ADMIN"}
    shell(commands, environment=variables | {"PATH": f"{tmp_path}:{os.environ['PATH']}"})
    assert (tmp_path / "started").read_text(encoding="utf-8").split() == ["-Xmx16m=", "node=-Xms1g"]


@pytest.mark.needs("wget")
def test_api_keys_are_sent_but_are_not_among_the_arguments(shell, tmp_path):
    fakes = 'timeout() { case $* in *secret*) echo exposed ;; esac; command timeout "$@"; }'
    keys = {"AETHER_API_KEY": "secret#1", "AETHER_API_KEYS": r"secret\t$2':me:service:ADMIN"}
    with listen(("127.0.0.1", 0), lambda _method, _path, key, _body: (200, f"{key} ".encode())) as node:
        printed = shell(
            f"{fakes}; write_key_files; get 127.0.0.1 /; admin_request /",
            "",
            keys,
            WGET_KEY_FILE=tmp_path / "key",
            MANAGEMENT_PORT=node.server_port,
        )
        node.shutdown()
    assert printed.split() == [each.partition(":")[0] for each in keys.values()]


@pytest.mark.parametrize(
    ("status", "printed", "sent"),
    [(200, "client 0", {"client"}), (503, "8", {"client"}), (403, "own 0", {"client", "own"})],
    ids=["accepted", "another error", "rejected"],
)
@pytest.mark.needs("wget")
def test_only_a_node_that_rejects_the_client_key_gets_the_operator_key(shell, status, printed, sent):
    keys = {"AETHER_API_KEY": "own", "AETHER_API_KEYS": "admin", "AETHER_CLIENT_KEY": "client"}
    received = set()

    def respond(_method, _path, key, _body):
        received.add(key)
        return status if key == "client" else 200, f"{key} ".encode()

    with listen(("127.0.0.1", 0), respond) as node:
        output = shell(
            "write_key_files; get 127.0.0.1 /; echo $?", "", keys, MANAGEMENT_PORT=node.server_port
        )
        node.shutdown()
    assert output.strip() == printed
    assert received == sent


def test_a_node_with_the_repairs_reads_with_the_key_that_it_derives(shell):
    keys = {"AETHER_API_KEY": "own", "AETHER_CLIENT_KEY": "client", "AETHER_CLUSTER_SECRET": "secret"}
    commands = 'write_key_files; cat "$WGET_KEY_FILE"; echo "$AETHER_API_KEYS"'
    *_, sent, listed = shell(commands, "", keys, repairs="on").split()
    assert f";{sent}:aether-infra-node:" in listed


HEALTHY = {
    "api": "supported", "is_alive": "yes", "size": 3, "leader": "b", "connections": 2, "led_peers": 2,
    "live_peers": 2, "misses_connection": "no", "has_joined": "yes", "state_seconds": 1000,
    "uptime": 1000, "START_SECONDS": 180, "restarts": 0, "lost_routes": "no", "runs_all": "yes",
    "is_complete": "yes", "is_ready": "no",
    "stuck_seconds": 0, "idle_seconds": 0, "INTERVAL_SECONDS": 10, "is_cut_off": "no",
    "can_write": "yes", "leaderless_seconds": 1000, "has_quorum": "yes", "flags": "",
}  # fmt: skip
NO_LEADER = {"leader": "none", "led_peers": 0, "connections": 0}
MINORITY = {"led_peers": 0, "connections": 0, "live_peers": 0, "has_quorum": "no"}
JOINING = {"has_joined": "no", "state_seconds": 40}
LAST_NODE = NO_LEADER | {"later_count": 0}
DRAINED = LAST_NODE | {"idle_seconds": 30}
LACKS_SLICE = {
    "has_joined": "no",
    "is_complete": "no",
    "runs_all": "no",
    "lacked_at": 1000,
    "observed_at": 1000,
}
DECISIONS = {
    "healthy": ({}, "connected wait serves"),
    "joins": (JOINING, "connected join serves"),
    "waits for its instances": (JOINING | {"is_complete": "no"}, "connected wait"),
    "joins without a broken application": (
        {"has_joined": "no", "is_complete": "no"},
        "connected join serves",
    ),
    "joins without an application that runs on few nodes": (
        {"has_joined": "no", "runs_all": "no"},
        "connected join serves",
    ),
    "waits until the leader has raised a count again": (JOINING | {"runs_all": "no"}, "connected wait"),
    "stops the update while it lacks a slice": (LACKS_SLICE, "connected wait"),
    "the same just after the autoscaler has lowered the count": (
        LACKS_SLICE | {"lacked_at": 881, "is_complete": "yes"},
        "connected wait",
    ),
    "joins once it runs the slice": (LACKS_SLICE | {"runs_all": "yes"}, "connected join serves"),
    "stuck before it joins": (
        JOINING | {"is_complete": "no", "stuck_seconds": 15, "idle_seconds": 100},
        "connected repair",
    ),
    "copies the state": (JOINING | {"connections": 0, "state_seconds": 39}, "isolated wait"),
    "never gets the state": (JOINING | {"connections": 0}, "isolated restart"),
    "has skipped the state": (
        JOINING | {"connections": 0, "is_ready": "yes", "state_seconds": 20},
        "isolated restart",
    ),
    "slow instance": ({"stuck_seconds": 10}, "connected wait serves"),
    "leaves the load balancer for a repair": ({"stuck_seconds": 20, "idle_seconds": 5}, "connected wait"),
    "repair": ({"stuck_seconds": 20, "idle_seconds": 30}, "connected repair"),
    "cut off by its update": (JOINING | NO_LEADER | {"live_peers": 0, "is_cut_off": "yes"}, "alone wait"),
    "dead": ({"is_alive": "no"}, "dead restart"),
    "still starting": ({"is_alive": "no", "api": "unknown", "uptime": 100, "has_joined": "no"}, "dead wait"),
    "partitioned": ({"connections": 0}, "isolated repair"),
    "briefly partitioned": ({"connections": 0, "state_seconds": 5}, "isolated wait"),
    "lost an earlier node": ({"connections": 1, "misses_connection": "yes"}, "isolated repair"),
    "election": (NO_LEADER | {"leaderless_seconds": 20, "lost_routes": "yes"}, "leaderless wait serves"),
    "drains after a failed election": (NO_LEADER, "leaderless wait"),
    "no restart without the first node": (
        NO_LEADER | {"idle_seconds": 30, "lacks_first": "yes"},
        "leaderless wait serves",
    ),
    "failed election": (NO_LEADER | {"idle_seconds": 30}, "leaderless repair"),
    "peers respond, but are not connected": (
        NO_LEADER | {"leaderless_seconds": 0, "has_quorum": "no"},
        "leaderless wait",
    ),
    "Aether has suspended its slices": (
        NO_LEADER | {"leaderless_seconds": 0, "is_suspended": "yes"},
        "leaderless wait",
    ),
    "lost quorum": (NO_LEADER | {"has_quorum": "no", "is_quorum_lost": "yes"}, "leaderless reform"),
    "too busy for the API": (
        {"is_busy": "yes", "flags": "health/serving health/overloaded"},
        "busy wait serves",
    ),
    "the API hangs for good": ({"is_busy": "yes"}, "busy restart"),
    "busy, and dropped by the others": (
        {"is_busy": "yes", "connections": 0, "has_quorum": "no", "flags": "health/serving"},
        "isolated repair",
    ),
    "no restart without DNS": ({"connections": 0, "flags": "health/dns"}, "isolated wait"),
    "no election without DNS": (NO_LEADER | {"flags": "health/dns"}, "leaderless wait serves"),
    "serves its own instances without a link": ({"lacks_link": "yes"}, "connected wait serves"),
    "would forward over a dead link": ({"lacks_link": "yes", "runs_all": "no"}, "connected wait"),
    "cannot hear the leader": ({"is_deaf": "yes"}, "connected wait"),
    "drains for a new size": ({"next_size": 5}, "connected wait"),
    "new size": ({"next_size": 5, "idle_seconds": 30}, "connected restart"),
    "no quorum": (NO_LEADER | MINORITY, "alone proceed"),
    "leader that no core node follows": (MINORITY | {"leader": "a"}, "alone proceed"),
    "core node needs no routes": ({"lost_routes": "yes"}, "connected wait serves"),
    "core node lacks route and instance": ({"lost_routes": "yes", "runs_all": "no"}, "connected wait"),
    "its turn to repair writes": (
        JOINING | NO_LEADER | {"can_write": "no", "stuck_seconds": 20, "idle_seconds": 30},
        "leaderless repair",
    ),
    "slow first probe": ({"api": "unknown", "state_seconds": 10}, "unknown wait"),
    "unknown API": (NO_LEADER | {"api": "unknown"}, "unknown fall-back"),
    "later release": (
        {"api": "unknown", "flags": "unmanaged", "is_ready": "yes"},
        "unknown fall-back serves",
    ),
    "unknown API hangs": ({"api": "unknown", "flags": "unmanaged", "is_alive": "no"}, "dead wait"),
    "ready before its API is known": (
        {"api": "unknown", "state_seconds": 10, "is_ready": "yes"},
        "unknown wait",
    ),
    "never starts": ({"is_alive": "no", "uptime": 180, "has_joined": "no"}, "dead restart"),
    "more time after a restart": (
        JOINING | {"connections": 0, "restarts": 1, "state_seconds": 79},
        "isolated wait",
    ),
    "a new process restarts without DNS": (
        JOINING | {"connections": 0, "flags": "health/dns"},
        "isolated restart",
    ),
    "does not join while suspended": (JOINING | {"is_suspended": "yes"}, "connected wait"),
    "has almost drained": ({"next_size": 5, "idle_seconds": 29}, "connected wait"),
    "serves until it must drain": (LAST_NODE | {"leaderless_seconds": 29}, "leaderless wait serves"),
    "drains before its turn": (LAST_NODE | {"leaderless_seconds": 30}, "leaderless wait"),
    "later nodes restart first": (DRAINED | {"later_count": 2, "leaderless_seconds": 179}, "leaderless wait"),
    "turn of the first node": (DRAINED | {"later_count": 2, "leaderless_seconds": 180}, "leaderless repair"),
    "has had its turn": (DRAINED | {"restarts": 1, "leaderless_seconds": 179}, "leaderless wait"),
    "election while a node is away": (
        DRAINED | {"live_peers": 1, "leaderless_seconds": 119},
        "leaderless wait",
    ),
    "that election fails": (DRAINED | {"live_peers": 1, "leaderless_seconds": 120}, "leaderless repair"),
    "a new cluster waits for its last node": (JOINING | DRAINED | {"live_peers": 1}, "alone proceed"),
    "one peer with a leader is no quorum": (NO_LEADER | {"led_peers": 1}, "leaderless wait"),
}


@pytest.mark.parametrize(("observed", "expected"), DECISIONS.values(), ids=DECISIONS)
def test_decision(shell, observed, expected):
    commands = """mkdir "$TMP/health"; for flag in $flags; do touch "$TMP/$flag"; done
        state=$(classify_node); decide
        echo "$state ${action:-wait}"; [ "$should_serve" = yes ] && echo serves"""
    assert shell(commands, **HEALTHY | observed).split() == expected.split()


def test_a_busy_node_does_not_restart_while_it_sheds_load(shell):
    commands = 'mkdir "$TMP/health"; touch "$TMP/health/shedding"; decide; echo "${action:-wait}"'
    assert shell(commands, state="busy", **HEALTHY) == "wait\n"


def test_a_quorum_is_more_than_half(shell):
    printed = shell('for size in 1 2 3 4 5 6 7; do find_quorum "$size"; echo "$quorum_size"; done')
    assert printed.split() == ["1", "2", "2", "3", "3", "4", "4"]


@pytest.mark.parametrize("size", [3, 5, 7])
def test_a_voter_restarts_only_where_the_rule_allows_it(shell, size):
    """A voter is part of a quorum, so the cases without one cannot occur."""
    cases = [case for case in distinct_cases(size) if 2 * [*case.states.values()].count(DOWN) < size]
    commands = 'has_flag() { [ "$1" = "$up" ]; }; restart() { echo True; exit; }\n'
    for case in cases:
        *others, own = case.states.values()
        commands += f"others='{' '.join(others)}' is_ready={'no' if own == DOWN else 'yes'}\n"
        commands += "for action in restart repair reform; do (act; echo False); done\n"
    printed = shell(commands, **HEALTHY | {"size": size, "connections": size - 1, "up": UP})
    assert printed.split() == [str(case.may_stop) for case in cases for _ in range(3)]


def test_a_node_is_managed_again_once_its_api_is_recognized(shell):
    commands = """
        get() { [ "$2" = "$LIVENESS_PATH" ] || $responds; }; observe_peers() { :; }; observe_quorum() { :; }
        touch "$TMP/unmanaged"
        for responds in false true; do observe_node; echo "$api" $(ls "$TMP"); done"""
    assert shell(commands, api="unknown", LIVENESS_PATH="/live") == "unknown unmanaged\nsupported\n"


def test_sigterm_during_a_restart_ends_the_container(shell):
    fakes = """
        prepare_node() { mkdir /tmp/parts; }; keep_node_applications() { :; }
        wait_until_listed() { :; }; wait_for_turn() { :; }
        write_settings() { :; }; find_size() { :; }
        exec_node() { echo started; exec sleep 5; }
        watch_node() {
            sleep 0.5
            if [ "$restarts" = 0 ]; then touch /tmp/restart && kill -TERM $$; fi
        }
        """
    commands = confine(fakes) + RUN_MAIN_PROGRAM
    assert shell(f"exec 2>/dev/null\n{commands}", DRAIN_SECONDS=0) == "started\n"


@pytest.mark.parametrize("node_id", ["", "worker-1"])
def test_a_node_outside_the_peer_list_does_not_start(shell, node_id):
    commands = f"""prepare_node() {{ echo starts; exit; }}; ({RUN_MAIN_PROGRAM}) 2>&1; echo $?"""
    refusal, status = shell(commands, "", {"NODE_ID": node_id}).splitlines()
    assert refusal.startswith(
        f"aether-infra: the node cannot start: NODE_ID '{node_id}' is not in CLUSTER_PEERS"
    )
    assert status == "1"
    assert shell(commands, "", {"NODE_ID": "b"}) == "starts\n0\n"


WANT = "want g:app:2 g:db:2 3 0\nwant g:app:2 g:web:2 3 1\n"
DB = "have g:app:2 g:db:2 3\nrun g:db:2 3 3 3 3\n"
BOTH = f"{DB}have g:app:2 g:web:2 3\n"
WEB = "run g:web:2 3 3 3 3\n"
OTHER = "have g:other:1 g:x:1 1\nrun g:x:1 1 1 1 1\n"
NEXT = "have g:app:3 g:web:3 3\nrun g:web:3 3 3 3 3\n"
LEFTOVER = "previous g:app:1\nhave g:app:1 g:old:1 3\nrun g:old:1 3 3 3 -\n"
OLD = "have g:app:1 g:db:2 3\nhave g:app:1 g:web:1 3\nother g:web:1 3 3 ACTIVE\n"
OLD_WAITS = "wait g:app:1 for g:app:2 to replace it"
SCALE = "scale g:app:2 g:web:2 3"
SIDE_BY_SIDE_PLANS = {
    "the old version remains": (BOTH + WEB + OLD, "no", "delete g:app:1 g:app:2"),
    "the old version serves until the recorded one runs": (
        f"{BOTH}{OLD}run g:web:2 0 3 3 3\n",
        "no",
        f"{OLD_WAITS}\nwait g:app:2 for g:web:2 to start",
    ),
    "the recorded version starts beside the old one": (DB + OLD, "no", f"start g:app:2 all\n{OLD_WAITS}"),
    "an unrecorded version has the target": (
        f"{BOTH}{NEXT}other g:web:2 3 3 ACTIVE\n",
        "no",
        "delete g:app:3 g:app:2",
    ),
    "rows without a target or a second version are stale": (
        f"{BOTH}other g:web:2 3 3 ACTIVE\n",
        "yes",
        "reset g:app:2",
    ),
    "the recorded version has no blueprint": (
        NEXT,
        "no",
        "start g:app:2 0\nwait g:app:3 for g:app:2 to replace it",
    ),
}
PLANS = {
    "converged": (BOTH + WEB, "yes", ""),
    "empty cluster": ("", "no", "start g:app:2 0"),
    "dependency is starting": (
        "have g:app:2 g:db:2 3\nrun g:db:2 0 3 3 3\n",
        "no",
        "wait g:app:2 for g:db:2 to start",
    ),
    "Aether has ignored a stage": ("have g:app:2 g:db:2 3\n", "yes", "reset g:app:2 0"),
    "dependency runs": (DB, "yes", "start g:app:2 all"),
    "Aether has removed the blueprint": ("", "yes", "start g:app:2 0"),
    "scaler has restored an old version": (f"{BOTH}run g:web:1 3 3 3 1\n", "yes", "reset g:app:2"),
    "scaler has lowered the count": (f"{BOTH}run g:web:2 2 2 2 1\nnodes 3\n", "yes", SCALE),
    "scaler has lowered all counts while a node is away": (
        f"{BOTH.replace('3 3 3 3', '2 2 2 2')}run g:web:2 2 2 2 2\nnodes 2\n",
        "yes",
        f"scale g:app:2 g:db:2 3\n{SCALE}",
    ),
    "scaler has raised the count": (f"{BOTH}run g:web:2 3 3 4 3\nnodes 3\n", "yes", "reset g:app:2"),
    "scaler may lower the count": (f"{BOTH}run g:web:2 3 3 3 1\nnodes 3\n", "yes", "reset g:app:2"),
    "no reset while a node is away": (f"{BOTH}run g:web:2 2 2 3 2\nnodes 2\n", "yes", ""),
    "no reset while a lost node is still listed": (f"{BOTH}run g:web:2 3 3 3 2\nnodes 2\n", "yes", ""),
    "no reset while a node starts": (f"{BOTH}run g:web:2 2 3 3 2\nnodes 3\n", "yes", ""),
    "no reset while a retiring node starts": (f"{BOTH}run g:web:2 3 4 4 4\nnodes 3\n", "yes", ""),
    "no reset while a node cannot load": (f"{BOTH}run g:web:2 2 2 3 2\nnodes 3\n", "yes", SCALE),
    "no reset while a node cannot load another slice": (
        f"{BOTH.replace('3 3 3 3', '3 3 3 2')}run g:web:2 2 2 3 3\nnodes 3\n",
        "yes",
        SCALE,
    ),
    "no count below a raised minimum": (
        f"{BOTH}run g:web:2 2 2 4 4\nnodes 3\n",
        "yes",
        "scale g:app:2 g:web:2 4",
    ),
    "Aether has ignored the last stage": (
        f"{BOTH.replace('3 3 3 3', '2 2 2 2')}nodes 3\n",
        "yes",
        "reset g:app:2 all",
    ),
    "scaler has restored a deleted slice": (f"{BOTH}{WEB}run g:x:1 1 1 1 1\n", "yes", "evict g:x:1"),
    "another tool has deployed": (BOTH + WEB + OTHER, "yes", "adopt g:other:1"),
    "another tool is deploying": (
        f"{BOTH}{WEB}have g:other:1 g:x:1 1\n",
        "yes",
        "wait g:other:1 for g:x:1 to start",
    ),
    "interrupted deployment": (OTHER, "no", "delete g:other:1\nstart g:app:2 0"),
    "interrupted update": (NEXT, "no", "delete g:app:3\nwait g:app:2 for the blueprint g:app:3"),
    "interrupted update in place": (
        f"{BOTH}{NEXT}",
        "no",
        "delete g:app:3 g:app:2\nwait g:app:2 for the blueprint g:app:3",
    ),
    "another application is stuck": (
        "have g:other:1 g:x:1 1\nrun g:x:1 0 1 1 1\noverdue g:other:1\n",
        "yes",
        "start g:app:2 0\nwait g:other:1 for g:x:1 to start",
    ),
    "another application has a wanted slice": (
        "have g:other:1 g:db:9 1\nrun g:db:9 0 1 1 1\n",
        "yes",
        "wait g:app:2 for the blueprint g:other:1\nwait g:other:1 for g:db:9 to start",
    ),
    "eviction was interrupted": (
        f"{BOTH}{WEB}have infra.aether:evict:1.0.0 g:x:1 1\nrun g:x:1 1 1 1 1\n",
        "yes",
        "delete infra.aether:evict:1.0.0",
    ),
    "deleted slice is unloading": (f"{BOTH}{WEB}run g:x:1 0 0 1 1\n", "yes", ""),
    "another tool has updated": (
        f"{BOTH}{NEXT}",
        "yes",
        "adopt g:app:3 g:app:2\nwait g:app:2 for the blueprint g:app:3",
    ),
    "Aether ignores a blueprint": (
        "have g:app:3 g:web:3 3\noverdue g:app:3\n",
        "yes",
        "ignore g:app:3\nstart g:app:2 0",
    ),
    "second id of the same slices": (
        f"{BOTH}{WEB}have g:app:1 g:web:2 3\noverdue g:app:1\n",
        "yes",
        "ignore g:app:1",
    ),
    "an update may be a rollback": (
        BOTH + WEB + LEFTOVER,
        "yes",
        "wait g:app:1 for its update to take effect",
    ),
    "an update has left a slice": (
        f"{BOTH}{WEB}{LEFTOVER}overdue g:app:1\n",
        "yes",
        "delete g:app:1 g:app:2",
    ),
    "another tool has rolled back": (
        f"{BOTH}{LEFTOVER}overdue g:app:1\n",
        "yes",
        "adopt g:app:1 g:app:2\nwait g:app:2 for the blueprint g:app:1",
    ),
    "another tool has updated to other slices": (
        BOTH + WEB + NEXT.replace(":web:", ":x:") + "overdue g:app:3\n",
        "yes",
        "adopt g:app:3 g:app:2",
    ),
    "instance is missing": (f"{BOTH}run g:web:2 2 2 3 3\nnodes 3\n", "yes", SCALE),
    "instance is missing while another starts": (
        f"{BOTH}run g:web:2 1 2 3 3\nnodes 3\n",
        "yes",
        "wait g:app:2 for a missing instance of g:web:2",
    ),
    "instance stays missing": (
        f"{BOTH}run g:web:2 1 2 3 3\nnodes 3\noverdue g:app:2\n",
        "yes",
        SCALE,
    ),
    "every instance is lost": (f"{BOTH}run g:web:2 0 3 3 3\nlost g:web:2\n", "yes", "delete g:app:2"),
    "node is missing": (f"{BOTH}run g:web:2 2 2 3 3\nnodes 2\noverdue g:app:2\n", "yes", ""),
    "a later release has scaled": (f"{BOTH}run g:web:2 2 2 2 -\nnodes 3\n", "yes", ""),
}


@pytest.mark.parametrize(("facts", "is_applied", "plan"), PLANS.values(), ids=PLANS)
def test_plan(shell, facts, is_applied, plan):
    assert shell(f"plan_applications {is_applied}", WANT + facts).strip() == plan


@pytest.mark.parametrize(("facts", "is_applied", "plan"), SIDE_BY_SIDE_PLANS.values(), ids=SIDE_BY_SIDE_PLANS)
def test_plan_with_the_repairs(shell, facts, is_applied, plan):
    assert shell(f"REPAIRS=on; plan_applications {is_applied}", WANT + facts).strip() == plan


@pytest.mark.parametrize(
    ("before", "after", "waits"),
    [
        (":", "misses_peers 0", True),
        (":", "misses_peers 1; misses_peers 0", False),
        ('is_live() { [ "$1" = b ]; }', "misses_peers 0", True),
        (":", "clock=3599; misses_peers 0", True),
        (":", "clock=3600; misses_peers 0", False),
        (":", "MANAGEMENT_PORT=9000; misses_peers 0", False),
        ("is_live() { false; }", "misses_peers 0", False),
    ],
)
def test_a_rollout_waits_for_a_node_that_its_update_has_cut_off(shell, tmp_path, before, after, waits):
    fakes = 'now() { echo "$clock"; }; log() { :; }; is_live() { :; }'
    commands = f"{fakes}; {before}; record_departure; {after} && echo yes"
    assert shell(commands, clock=0, DEPARTURE_FILE=tmp_path / "departure") == "yes\n" * waits


@pytest.mark.parametrize(
    ("reports", "settled"), [("5 4", True), ("5", False), ("5 5 6", False), ("0 0", True)]
)
def test_leader_waits_for_a_quorum_and_for_the_newest_record(shell, reports, settled):
    assert shell(f'is_settled "5;rows" "$(printf "%s ok 40\\n" {reports})" && echo yes') == "yes\n" * settled


def test_format_1_is_migrated(shell, tmp_path):
    lines = [
        "slice a.b:x:1.0.0",
        "slice a.b:y:1.0.0",
        "blueprint a.b:one:1.0.0",
        "slice a.b:z:2.0.0",
        "blueprint a.b:two:1.0.0",
    ]
    (tmp_path / "deployed").write_text("\n".join(lines) + "\n")
    jars = [tmp_path / f"a/b/x/{version}/x-{version}.jar" for version in ("1.0.0", "0.9.0")]
    for jar in jars:
        jar.parent.mkdir(parents=True)
        jar.write_text("jar")
    commands = (
        'get() { false; }; old=$(read_saved_record); save_record "$old" && prune_jars "$old"; cat "$RECORD"'
    )
    record = Record.parse(shell(commands, **disk(tmp_path)).strip())
    assert {name: list(each.slices) for name, each in record.current.items()} == {
        "a.b:one": ["a.b:x:1.0.0", "a.b:y:1.0.0"],
        "a.b:two": ["a.b:z:2.0.0"],
    }
    assert sorted(path for path in tmp_path.rglob("*") if path.is_file()) == [jars[0], tmp_path / "desired"]


def disk(path):
    return {"APPLICATIONS": path, "RECORD": path / "desired", "DOWNLOAD": path.with_suffix(".download")}


@pytest.mark.parametrize(
    ("fault", "status"), [("cp() { false; }", "2"), ("get() { printf damaged; }", "1"), (":", "0")]
)
def test_generation_is_saved_completely_or_not_at_all(shell, tmp_path, fault, status):
    jar = tmp_path / "a/b/x/1.0.0/x-1.0.0.jar"
    jar.parent.mkdir(parents=True)
    jar.write_text("old")
    (tmp_path / "desired").write_text("1\n")
    sha1 = hashlib.sha1(b"new", usedforsecurity=False).hexdigest()
    record = f"2;current a.b:one:1.0.0 a.b:x:1.0.0 3 0 {sha1} a.b:x:1.0.0"
    commands = f'get() {{ printf new; }}; {fault}; save_record "{record}"; echo $?'
    assert shell(commands, **disk(tmp_path)).strip() == status
    expected = ("new", f"{record}\n") if status == "0" else ("old", "1\n")
    assert (jar.read_text(), (tmp_path / "desired").read_text()) == expected


FULL_DISK = """get() { printf new; }; cp() { echo half >"$2"; case $2 in *y-1*) false ;; esac; }
    record='2;current a:one:1 a:x:1 3 0 - a:x:1;current a:one:1 a:y:1 3 0 - a:y:1'"""


@pytest.mark.parametrize(("action", "files"), [("save_record", []), ("fetch_missing_jars", ["x-1.jar"])])
def test_no_part_keeps_the_last_bytes_of_a_full_disk(shell, tmp_path, action, files):
    shell(f'{FULL_DISK}; {action} "$record"', **disk(tmp_path))
    assert [each.name for each in tmp_path.rglob("*") if each.is_file()] == files


def test_a_part_from_before_a_crash_replaces_no_jar(shell, tmp_path):
    commands = """get() { printf new; }; record='2;current a:one:1 a:x:1 3 0 - a:x:1'; save_record "$record"
        echo half >"$APPLICATIONS/a/x/1/x-1.jar.part"; save_record "$record"; cat "$APPLICATIONS"/a/x/1/*"""
    assert shell(commands, **disk(tmp_path)) == "new"


def test_jars_are_not_requested_from_a_lost_node(shell, tmp_path):
    commands = """is_live() { [ "$1" != b ]; }; get() { printf "$1"; }
        save_record '2;current a.b:one:1.0.0 a.b:x:1.0.0 3 0 - a.b:x:1.0.0'; cat "$APPLICATIONS"/a/b/x/*/*"""
    assert shell(commands, **disk(tmp_path)) == "c"


def test_a_node_that_never_sends_a_jar_does_not_block_the_supervisor(shell, tmp_path):
    """Real nodes of 1.0.0-alpha do that, and the supervisor restores no application while it waits."""
    commands = """is_live() { :; }
        timeout() { case $* in *//b:*) echo "$*" >>"$APPLICATIONS/waited"; return 124 ;; esac; printf new; }
        save_record '2;current a.b:one:1.0.0 a.b:x:1.0.0 3 0 - a.b:x:1.0.0'; cat "$APPLICATIONS"/a/b/x/*/*"""
    assert shell(commands, **disk(tmp_path)) == "new"
    silence, _, attempts, _ = (tmp_path / "waited").read_text().partition(" -T ")[2].split()
    assert int(silence) <= 10
    assert attempts == "1"


@pytest.mark.parametrize(("size", "seconds"), [(1000, "10"), (16 * 2**20, "42")])
def test_the_timeout_of_an_upload_grows_with_the_jar(shell, tmp_path, size, seconds):
    (tmp_path / "x.jar").write_bytes(bytes(size))
    commands = 'admin_request() { options=$*; }; put_jar "$APPLICATIONS/x.jar" x.jar; echo "$options"'
    assert f" -T {seconds} " in shell(commands, **disk(tmp_path))


def test_jars_reach_the_disk_before_the_record(shell, tmp_path):
    commands = """get() { printf new; }; sync() { basename -a "$@"; }
        save_record '2;current a.b:one:1.0.0 a.b:x:1.0.0 3 0 - a.b:x:1.0.0'"""
    assert shell(commands, **disk(tmp_path)).split() == ["x-1.0.0.jar.part", "desired.part"]
