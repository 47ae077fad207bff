"""One slot's supervisor, with functions in place of its node and of the other slots."""

import os
import subprocess

import pytest
from aether_server import listen
from prerequisites import require_linux
from supervisor_files import confine, load_functions, read_source

from aether_infra.cluster.dialects import RC1, RC4

ENVIRONMENT = {
    "CLUSTER_PEERS": "a:a:1,b:b:1,c:c:1",
    "CORE_MAX": "3",
    "LIVENESS_PATH": "/health/live",
    "NODE_ID": "a",
    "READINESS_PATH": "/health/ready",
    "START_SECONDS": "180",
}
RECORD = "1;current g:one:1 g:a:1 3 0 - g:a:1"
MAIN = read_source("start-slot.sh")


@pytest.fixture
def slot(tmp_path):
    """Run commands after the supervisor's functions, with another directory for `/tmp`, and return the output."""
    require_linux()
    (tmp_path / "health").mkdir()
    (tmp_path / "parts").mkdir()

    def run(commands, **variables):
        script = load_functions(tmp_path, "slot", RC4) + confine(commands)
        environment = {"PATH": os.environ["PATH"], **ENVIRONMENT, **variables}
        return subprocess.check_output(["sh", "-c", script], env=environment, text=True, timeout=60).strip()

    return run


def test_a_restarted_container_forgets_the_state_of_the_previous_one(slot, tmp_path):
    """On Kubernetes, `/tmp` is a volume that outlives the container."""
    for name in ("health/serving", "health/ready", "health/slot", "joined", "joined-once", "slot-restored"):
        (tmp_path / name).touch()
    assert slot(f"prepare_node() {{ find /tmp/ -type f; exit; }}\n{MAIN}") == ""


@pytest.mark.parametrize(
    ("status", "observed"),
    [
        ((200, {"leader": "b"}), "healthy supported"),
        ((200, {"leader": "none"}), "leaderless supported"),
        ((503, {}), "leaderless supported"),
        pytest.param((200, {"leaderId": "b"}), "healthy supported", id="renamed field"),
        pytest.param((404, {}), "healthy unknown", id="renamed route"),
    ],
)
@pytest.mark.needs("wget")
def test_a_release_that_keeps_a_probe_but_changes_the_status_is_not_leaderless(slot, status, observed):
    responses = {RC4.routes.status: status}
    responses |= dict.fromkeys(("/health/live", "/health/ready", RC4.probe), (200, {}))
    with listen(("127.0.0.1", 0), lambda _method, path, *_: responses.get(path, (404, {}))) as node:
        commands = 'write_key_files; started_at=0; observe_process; echo "$health $api"'
        printed = slot(commands, MANAGEMENT_PORT=str(node.server_port))
        node.shutdown()
    assert printed == observed


@pytest.mark.parametrize(
    ("copies_at", "peers", "opens_at"),
    [(0, "running", 21), (40, "running", 42), (9999, "running", 120), (9999, "stopping", 21)],
)
def test_a_rollout_waits_for_the_slot_to_copy_the_applications(slot, copies_at, peers, opens_at):
    """Without volumes, this copy is the only one that survives the rollout."""
    fakes = f"""
        clock=1000
        now() {{ echo "$clock"; }}
        pause() {{ if [ -e /tmp/joined ]; then echo $((clock - 1000)) && exit; fi; clock=$((clock + $1)); }}
        prepare_node() {{ :; }}
        read_slots() {{ cat /tmp/health/slot; printf '{peers} %s old new a,b,c\\n' b c; }}
        get() {{ [ "$clock" -ge {1000 + copies_at} ] && echo '{{"aether-infra.desired": "1"}}'; }}
        RECORD=/tmp/desired APPLICATIONS=/tmp/applications
        """
    assert slot(fakes + MAIN) == str(opens_at)


def test_the_last_slot_blocks_the_rollout_while_the_others_stop_for_it(slot):
    fakes = """
        clock=1000
        now() { echo "$clock"; }
        pause() { clock=$((clock + $1)); }
        prepare_node() { :; }
        read_slots() {
            cat /tmp/health/slot
            if [ "$clock" -lt 1040 ]; then state=stopping; else state=waiting; fi
            for id in b c; do echo "$state $id $fingerprint retry-0"; done
        }
        start_process() { find /tmp/ -name joined && echo started && exit; }
        """
    assert slot(fakes + MAIN) == "started"


@pytest.mark.parametrize(
    ("saved", "applied", "instances", "is_restored"),
    [
        (RECORD, 1, "3 3 3", True),
        (RECORD, 1, "3 3 5", True),
        (RECORD, 1, "2 3 3", False),
        (RECORD, 1, "0 3 3", False),
        (RECORD, 0, "3 3 3", False),
        (f"{RECORD};current g:two:1 g:b:1 3 0 - g:b:1", 1, "3 3 3", False),
        ("", "", "0 0 0", True),
    ],
)
def test_a_restore_is_complete_when_every_saved_slice_runs(slot, saved, applied, instances, is_restored):
    fakes = f"""
        read_overrides() {{ overrides='aether-infra.applied\t{applied}'; }}
        read_saved_record() {{ echo '{saved}'; }}
        observe_slices() {{ echo run g:a:1 {instances} - ACTIVE; }}
        """
    assert slot(f"{fakes}if is_restored; then echo yes; fi") == "yes" * is_restored


def test_a_slot_copies_the_applications_from_a_cluster_of_an_earlier_release(slot):
    fakes = f"""
        RECORD=/tmp/desired APPLICATIONS=/tmp/applications
        get() {{ [ "$2" = {RC1.routes.config_overrides} ] && echo '{{"aether-infra.desired": "7"}}'; }}
        """
    assert slot(f"{fakes}copy_applications && cat /tmp/desired") == "7"


def test_a_slot_that_its_update_has_cut_off_blocks_the_rollout(slot):
    fakes = """
        clock=1000 DEPARTURE_FILE=/tmp/departure
        now() { echo "$clock"; }
        log() { :; }
        is_live() { :; }
        record_departure
        pause() { if [ -e /tmp/joined ]; then echo $((clock - 1000)) && exit; fi; clock=$((clock + 1200)); }
        prepare_node() { :; }
        read_slots() { cat /tmp/health/slot; }
        """
    assert slot(fakes + MAIN) == "3600"


HEALTHY_PROCESS = """
    log() { :; }
    prepare_node() { :; }
    write_settings() { :; }
    run_java() { exec sleep 60 >/dev/null & java=$!; }
    keep_slot_applications() { :; }
    observe_process() { health=healthy api=supported; }
    sleep() { :; }
    """


@pytest.mark.parametrize(
    ("last_state", "new_fingerprint", "outcome"),
    [
        pytest.param("terminating", "same", "a rollout has replaced another core node", id="new VM type"),
        pytest.param("terminating", "other", "running", id="new settings"),
        pytest.param("running", "same", "running", id="crash"),
    ],
)
def test_a_cluster_that_has_just_formed_again_restarts_only_to_finish_its_rollout(
    slot, last_state, new_fingerprint, outcome
):
    fakes = f"""
        round=0 NODE_ID=a fingerprint=same origin=survivor roster=a,b,c formed_early=yes is_rolling=no
        pause() {{ round=$((round + 1)); if [ "$round" = 3 ]; then echo running && kill "$java" && exit; fi; }}
        read_slots() {{
            printf 'running %s same new a,b,c\\n' a b
            if [ "$round" = 0 ]; then echo {last_state} c same new a,b,c; else echo waiting d {new_fingerprint} new; fi
        }}
        run_java; watch_process; kill "$java"; echo "$reason"
        """
    assert slot(HEALTHY_PROCESS + fakes) == outcome
