"""What keeps standalone workers and core nodes apart, and what a core node cleans up."""

import hashlib
import json
import os
import subprocess

import pytest
from prerequisites import require_linux
from supervisor_files import RUN_MAIN_PROGRAM, confine, load_functions

from aether_infra.cluster.cluster import AetherCluster

CLUSTER = AetherCluster(name="shop", max_nodes=5, worker_mode="standalone")


def run_script(script, node_id, directory):
    require_linux()
    command = ["sh", "-c", load_functions(directory, "worker") + confine(script)]
    environment = CLUSTER.environment("a:a:1,b:b:1,c:c:1", node_id) | {"PATH": os.environ["PATH"]}
    return subprocess.run(command, env=environment, capture_output=True, text=True, timeout=30, check=False)


def test_a_core_node_that_gets_the_workers_supervisor_does_not_start(tmp_path):
    done = run_script(RUN_MAIN_PROGRAM, "b", tmp_path)
    assert (done.returncode, list(tmp_path.iterdir())) == (1, [])
    assert "b is a core node" in done.stderr


@pytest.mark.parametrize(
    ("between", "removed"),
    [
        (":", "gone"),
        ("has_flag() { [ $2 != quiet ]; }", ""),
        ("own_leader=b", ""),
        ("is_any_node_starting() { :; }", ""),
        ('lock=\'"aether-infra.lock.1":"hold 1 10",\'', ""),
    ],
    ids=["vanished", "silent once", "not the leader", "a node starts", "a deployment runs"],
)
def test_the_leader_removes_the_report_of_a_vanished_worker(shell, between, removed):
    commands = f"""
        get() {{ echo "{{$lock$keys}}"; }}
        get_all() {{ get; }}
        read_status() {{ leader=$own_leader; }}
        has_flag() {{ [ "$*" = '10.0.0.1 here.txt' ]; }}
        delete_resource() {{ printf %s "${{1##*.}}"; }}
        log() {{ :; }}
        touch "$TMP/connected"
        forget_vanished_workers
        {between}
        forget_vanished_workers
    """
    keys = ",".join(f'"aether-infra.worker.{name}":"10.0.0.1 serving 1;;;"' for name in ("here", "gone"))
    assert shell(commands, keys=keys, own_leader="a") == removed


@pytest.mark.parametrize(
    ("fault", "states"),
    [
        (":", "serves serves serves serves serves"),
        ("is_live() { false; }", "serves serves serves drains restarts"),
        ("is_live() { false; }; touch /tmp/health/overloaded", "serves serves serves serves serves"),
        ("is_live() { false; }; is_working() { false; }", "drains restarts"),
        ("touch /tmp/worker/lacks", "drains drains restarts"),
    ],
    ids=["healthy", "hung", "overloaded", "dead", "lacks an application"],
)
def test_a_worker_serves_drains_or_restarts(tmp_path, fault, states):
    script = f"""
        now() {{ echo "$clock"; }}
        is_live() {{ :; }}
        is_working() {{ :; }}
        mkdir /tmp/health /tmp/worker
        touch /tmp/connected /tmp/worker/generation /tmp/health/serving
        {fault}
        for clock in 0 39 599 600 640; do
            run_watcher_round
            if [ -e /tmp/restart ]; then echo restarts && exit; fi
            if [ -e /tmp/health/serving ]; then echo serves; else echo drains; fi
        done
    """
    assert run_script(script, "worker-1", tmp_path).stdout.split() == states.split()


@pytest.fixture
def worker(supervisor):
    """Run commands on a standalone worker that has a directory for the application `g:app`."""
    return lambda commands: supervisor(f'mkdir -p "$WORKER/g:app"; {commands}', "worker-1", variant="worker")


RUNNING = "create connected worker/generation health/serving"
DEADLINES = {
    "never starts": ("down own", 180),
    "starts slowly": ("down own; is_working() { :; }", 600),
    "dead": (f"{RUNNING}; down own; is_working() {{ false; }}", 30),
    "cannot start its first application": ("create connected worker/lacks", 15),
    "drains first": (f"{RUNNING} worker/lacks", 40),
}


@pytest.mark.parametrize(("fault", "seconds"), DEADLINES.values(), ids=DEADLINES)
def test_a_worker_restarts_only_when_its_fault_has_lasted(worker, fault, seconds):
    commands = f"""{fault}
        for clock in 0 {seconds - 1} {seconds}; do run_watcher_round; [ -e "$TMP/restart" ] && now; done"""
    assert worker(commands) == str(seconds)


CONDITIONS = {
    "stays silent": (":", "hung"),
    "responds again": ("up own", "running"),
    "sheds load": ("create health/shedding", "running"),
    "has not run a whole record": ('up own; rm "$WORKER/generation"', "loading"),
}


@pytest.mark.parametrize(("change", "condition"), CONDITIONS.values(), ids=CONDITIONS)
def test_the_condition_of_a_worker_ten_minutes_after_a_missed_probe(worker, change, condition):
    commands = f"""{RUNNING}; is_working() {{ :; }}; down own; observe_worker
        {change}; clock=600; observe_worker; echo $worker_condition"""
    assert worker(commands) == condition


@pytest.mark.parametrize(("generation", "files"), [(6, ""), (4, "kept wanted")], ids=["newer", "older"])
def test_only_a_newer_record_deletes_an_application(worker, generation, files):
    assert (
        worker(f"create worker/g:app/wanted; record=5; accept_record {generation}; ls $WORKER/g:app") == files
    )


def test_no_later_record_deletes_an_application_that_the_core_nodes_have_lost(worker):
    commands = "create worker/g:app/wanted; record=5; accept_record 1; accept_record 6; ls $WORKER/g:app"
    assert worker(commands) == "kept wanted"


@pytest.mark.parametrize(("record", "agreed"), [("", "2"), ("1", "")], ids=["new", "running"])
def test_only_a_new_worker_follows_a_record_that_may_still_be_undone(worker, record, agreed):
    keys = '{"aether-infra.desired": "2", "aether-infra.applied": "0"}'
    assert worker(f"get() {{ echo '{keys}'; }}; record={record}; print_agreed_record") == agreed


UPDATE = """
    cd "$WORKER/g:app"
    echo new g:web:2 0 b >wanted; echo old g:web:1 0 a | tee running >served; create worker/generation
    REPAIRS=on record=2 keys='"aether-infra.desired":"2"'
    get() { echo "{$keys${overlap-,\\"aether-infra.overlap.g:app\\":\\"new\\"}}"; }
    runs_version() { [ -s "$1" ]; }
    start_version() { echo "+${1%% *}"; case $broken in *"${1%% *}"*) false ;; esac; }
    stop_version() { echo "-${1%% *}"; }
    download_version() { :; }
    read_own_slices() { :; }
    query_application() { echo runs; }
"""
UPDATES = {
    "side by side": (":", "+new -old"),
    "the new version fails": ("broken=new", "+new -new"),
    "the heap is nearly full": ("create health/heap", "switch"),
    "the core nodes have stopped first": ("overlap=", "switch"),
    "the worker lacks the repairs": ("REPAIRS=off", "switch"),
    "it runs another build of a slice": ("echo old g:web:2 0 a >running", "switch"),
    "it runs another build of the blueprint": ("echo new g:web:1 0 a >running", "switch"),
    "only the blueprint changes": ("overlap=; echo old g:web:2 0 b >running", "+new -old"),
    "the core node lacks the record": ("record=3", ""),
    "it has failed after a stop": ("overlap=; cp wanted failed", ""),
    "an interrupted start": ("cp wanted beside", "-new +new -old"),
    "an interrupted start, and a drain": ("cp wanted beside; create worker/drained", "-new -old +new"),
    "drained": ("create worker/drained", "-old +new"),
    "the old version returns": ("create worker/drained; broken=new", "-old +new -new +old"),
    "nothing serves": ("create worker/drained; broken=new,old", "-old +new -new +old -old lacks"),
    "the old version has stopped by itself": ("rm running", "+new leaving"),
    "a new process": ("forget_process; broken=new", "+new -new +old"),
    "a new process without the JARs": ("forget_process; download_version() { false; }", "+old"),
    "the new version has ended Java": (
        '(forget_process; start_version() { exit; }; replace_version "$PWD"); forget_process',
        "+old",
    ),
}


@pytest.mark.parametrize(("change", "steps"), UPDATES.values(), ids=UPDATES)
def test_what_a_worker_starts_and_stops_in_an_update(worker, change, steps):
    outcome = "echo $needed_turn; ls .. | grep -e lacks -e leaving"
    assert worker(f'{UPDATE}{change}; query_next_core_node; replace_version "$PWD"; {outcome}') == steps


@pytest.mark.parametrize(
    ("keys", "expected"),
    [
        ({}, "2"),
        ({"lock.x": "hold 1 30"}, "g:web:2" + " 0.2" * 10),
        ({"lock.x": "hold 1 30"} | {f"worker.a{each}": "- serving 1;;;" for each in range(3)}, "2"),
    ],
    ids=["idle", "a deployment", "a later wave"],
)
def test_only_the_first_workers_watch_a_deployment_and_download_ahead(worker, keys, expected):
    record = "2;current g:app:2 g:web:2 3 0 a1 g:web:2;current g:app:2 g:other:2 3 0 - g:other:2"
    overrides = {f"aether-infra.{key}": each for key, each in (keys | {"desired": record}).items()}
    commands = f"""get() {{ echo '{json.dumps(overrides)}'; }}
        pause() {{ echo "$(($1))"; }}; sleep() {{ echo "$1"; }}; download_jar() {{ echo "$1"; }}
        create joined-once; record=1; query_next_core_node; await_follower_round"""
    assert worker(commands) == expected


@pytest.mark.parametrize(("content", "saved"), [("b", "0 b"), ("of another build", "1")])
def test_a_worker_accepts_only_the_jar_with_the_recorded_checksum(worker, content, saved):
    sha1 = hashlib.sha1(content.encode(), usedforsecurity=False).hexdigest()
    commands = f"""mkdir "$WORKER/jars"; get() {{ printf %s "$1"; }}
        download_version 'g:app:1 g:slice:1 0 {sha1}'; echo $?; grep -rh . "$WORKER/jars" """
    assert worker(commands) == saved


@pytest.mark.parametrize(
    ("exit_code", "for_node_key", "for_operator_key", "result"),
    [(8, 404, 0, "0"), (8, 403, 404, "0"), (8, 403, 403, "1"), (8, 500, 404, "1"), (4, 404, 404, "1")],
    ids=["not found", "another secret", "denied", "a failure", "no response"],
)
def test_a_library_is_left_out_only_if_the_core_nodes_lack_it(
    worker, exit_code, for_node_key, for_operator_key, result
):
    commands = f"""mkdir "$WORKER/jars"; get() {{ return {exit_code}; }}
        request() {{
            case $WGETRC in *-operator) code={for_operator_key} ;; *) code={for_node_key} ;; esac
            echo "  HTTP/1.1 $code Reason" >&2
        }}
        print_dependencies() {{ printf '[shared]\\ng:json:1.0.0'; }}; download_libraries g:slice:1; echo $?"""
    assert worker(commands) == result


TURNS = {
    "asks": ("switch", "serving serving serving", 10, "turn"),
    "lets the first ask first": ("switch", "serving serving serving", 2, ""),
    "waits for another": ("switch", "serving serving switching", 899, ""),
    "ignores a stuck one": ("switch", "failed serving switching", 900, "turn"),
    "has read its report back": ("switch", "serving switching serving", 0, "leaving turn"),
    "gives way": ("switch", "switching switching serving", 0, ""),
    "waits until another gives way": ("switch", "serving switching switching", 0, "turn"),
    "one of seven": ("switch", "switching switching" + " serving" * 5, 0, ""),
    "two of eight": ("switch", "switching switching" + " serving" * 6, 0, "leaving turn"),
    "restarts": ("restart", "serving serving", 10, "turn"),
    "risks no restart beside a failed one": ("restart", "failed serving", 2000, ""),
    "is cut off": ("switch", "", 2000, ""),
}


@pytest.mark.parametrize(("purpose", "states", "seconds", "files"), TURNS.values(), ids=TURNS)
def test_when_the_second_worker_leaves_the_load_balancer(worker, purpose, states, seconds, files):
    reports = {f"aether-infra.worker.worker-{n}": f"- {each} 1;;;" for n, each in enumerate(states.split())}
    commands = f"""get() {{ echo '{json.dumps(reports)}'; }}; query_next_core_node; record=2; create health/serving
        has_core_key $KEY_WORKER.worker-1 '- switching 1;;;' && create worker/turn
        for round_at in 0 {seconds} {seconds}; do take_turn {purpose}; done; ls "$WORKER" | grep -v :"""
    assert worker(commands) == files


@pytest.mark.parametrize(
    ("own", "other", "changes"),
    [
        ("serving 1;;;", "serving 2;;;", "180 overdue w:1"),
        ("serving 1;;;", "switching 2;;;", "900 overdue w:1"),
        ("starting 0;;;", "serving 2;;;", "900 overdue w:0"),
        ("stopped 0", "serving 2;;;", "900 removed"),
        ("serving 2;;;", "serving 2;;;", ""),
    ],
)
def test_when_the_leader_acts_on_an_unchanged_report(supervisor, own, other, changes):
    keys = {"desired": "2", "applied": "2", "worker.w": f"10.0.0.1 {own}", "worker.x": f"10.0.0.2 {other}"}
    commands = f"""get() {{ echo '{json.dumps({f"aether-infra.{key}": each for key, each in keys.items()})}'; }}
        get_all() {{ get; }}
        has_flag() {{ [ "$2" = x.txt ] || {{ [ "$2" = w.txt ] && [ '{own}' != 'stopped 0' ]; }}; }}
        write_override() {{ echo "$clock ${{1#*.}} $2"; exit; }}
        delete_resource() {{ echo "$clock removed"; exit; }}
        create connected; for clock in 0 179 180 899 900; do forget_vanished_workers; done"""
    assert supervisor(commands, "a") == changes


@pytest.mark.parametrize(("key", "may_write"), [("desired", True), ("expired", True), ("lock.x", False)])
def test_a_worker_reports_nothing_during_a_deployment(worker, key, may_write):
    keys = f'{{"aether-infra.{key}":"aether-infra.lock.y"}}'
    commands = f"get() {{ echo '{keys}'; }}; query_next_core_node; may_write_to_core && echo yes"
    assert bool(worker(commands)) == may_write


@pytest.mark.parametrize(("key", "is_woken"), [("expired", False), ("lock.x", True)])
def test_only_a_lock_ends_the_pause_of_the_leader(shell, key, is_woken):
    commands = 'get() { echo "$keys"; }; pause() { printf .; }; pause_until_locked'
    pauses = shell(commands, keys=f'{{"aether-infra.{key}":"aether-infra.lock.y"}}', INTERVAL_SECONDS=10)
    assert (pauses == ".") == is_woken
