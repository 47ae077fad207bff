"""Whole rounds of the leader's supervisor, in virtual time, with files in place of the responses of its node."""

import json
import os
import subprocess
from pathlib import Path

import pytest
from prerequisites import require_linux
from supervisor_files import confine, load_functions

from aether_infra.cluster.dialects import ALPHA

ENVIRONMENT = {
    "CLUSTER_PEERS": "a:a:1,b:b:1,c:c:1",
    "CORE_MAX": "3",
    "INTERVAL_SECONDS": "10",
    "NODE_ID": "a",
}
FAKES = r"""
    now() { echo "$clock"; }
    pause() { clock=$((clock + $1)); }
    log() { :; }
    is_live() { :; }
    getent() { :; }
    timeout() { shift && "$@"; }
    get() { cat "node/$(echo "$2" | tr / _)" 2>/dev/null; }
    admin_request() {
        case $* in
        *DELETE*) echo "DELETE $1" ;;
        *blueprint.toml) echo APPLY $(sed -n 's/^artifact = //p' /tmp/blueprint.toml) ;;
        *--post-data*) eval "echo \"POST \${$#}\"" ;;
        esac | tr -d '"' | sed "s/^/$((clock - 1000)) /" >>writes
    }
    rounds() { for clock; do clock=$((1000 + clock)); keep_applications a "${connected:-a b c}"; done; }
    clock=1000
"""
SCRAPE = "mkdir /tmp/health; probe_storage; wait; publish_metrics; cat /tmp/health/metrics.txt"
APP = "1;current g:app:1 g:app:1 0 0 - g:app:1;current g:app:1 g:web:2 3 0 - g:web:2"


class Leader:
    """The supervisor of node `a`. The cluster ignores its writes."""

    def __init__(self, directory: Path) -> None:
        require_linux()
        self.directory = directory
        (directory / "node").mkdir()

    def respond(self, path: str, document: object) -> None:
        (self.directory / "node" / path.replace("/", "_")).write_text(json.dumps(document))

    def see(self, keys: dict[str, str], blueprints: dict[str, dict[str, str]]) -> None:
        """Set our keys, and the state of each slice's instances by blueprint."""
        routes = ALPHA.routes
        generation = keys.get("desired", APP).partition(";")[0]
        reports = {f"node.{id_}": f"{generation} ok 0" for id_ in "abc"}
        keys = {"desired": APP, "applied": generation, "epoch": "1", **reports, **keys}
        self.respond(routes.config_overrides, {f"aether-infra.{key}": value for key, value in keys.items()})
        self.respond(routes.blueprints, {"blueprints": [{"id": id_} for id_ in blueprints]})
        rows = []
        for id_, states in blueprints.items():
            slices = [{"artifact": name, "instances": 3} for name in states]
            self.respond(routes.blueprint.format(id_), {"slices": slices})
            for name, state in states.items():
                instances = [{"nodeId": node, "state": state} for node in "abc"]
                target = {"version": name.rpartition(":")[2], "targetInstances": 3, "minInstances": 3}
                rows.append({"artifact": name, "instances": instances, **target})
        self.respond(routes.slices, {"slices": rows})

    def run(self, commands: str) -> list[str]:
        """Run shell commands, and return what they print, then each write with its time."""
        script = load_functions(self.directory) + confine(FAKES + "REPAIRS=on\n" + commands)
        program = self.directory / "supervisor.sh"
        program.write_text(f"exec 2>&1; : >writes; {script}; cat writes", "utf-8")
        return subprocess.check_output(
            ["sh", program],
            cwd=self.directory,
            env={"PATH": os.environ["PATH"], **ENVIRONMENT},
            text=True,
            timeout=120,
        ).splitlines()


@pytest.fixture
def leader(tmp_path: Path) -> Leader:
    return Leader(tmp_path)


@pytest.mark.parametrize(("lock", "lifetime"), [("hold 5.5 10", 10), ("hold 5", 60)])
def test_the_leader_removes_an_expired_lock_and_starts_the_application(leader, lock, lifetime):
    leader.see({"lock.x": lock}, {})
    assert leader.run(f"rounds 0 {lifetime - 1} {lifetime}") == [
        f"{lifetime} POST {{key:aether-infra.expired,value:aether-infra.lock.x}}",
        f"{lifetime} DELETE /api/config/aether-infra.lock.x",
        f"{lifetime} APPLY g:web:2",
    ]


def test_a_lock_expires_only_after_its_last_renewal(supervisor):
    commands = r"""get() { echo "{\"aether-infra.lock.x\": \"hold $renewed_at 10\"}"; }
        renewed_at=0; read_overrides; renewed_at=8
        for clock in 8 17 18; do read_overrides; echo "${expired_locks:-held}"; done"""
    assert supervisor(commands) == "held held aether-infra.lock.x"


@pytest.mark.parametrize(
    ("keys", "writes"),
    [({}, ["0 APPLY g:web:2"]), ({"lock.x": "hold 5 10"}, []), ({"desired": "2"}, [])],
    ids=["no deployment", "has begun", "has finished"],
)
def test_the_leader_yields_to_a_deployment_in_the_middle_of_its_round(leader, keys, writes):
    leader.see(keys, {})
    assert leader.run(f"record='{APP}'; converge_applications a") == writes


def test_the_leader_takes_over_only_if_it_can_tell_the_holder_of_the_lock(leader):
    leader.see({"lock.x": "hold 5 10"}, {})
    assert leader.run('write_override() { [ "$1" != "$KEY_EXPIRED" ]; }; rounds 0 10') == []


COPIED = "7" + APP[1:].replace("g:web:2", "g:web:1")
COPY_FILES = f"""exchange_record; echo '{COPIED}' >"$RECORD"; echo jar >"$APPLICATIONS/old.jar"; rounds 10"""


@pytest.mark.parametrize(
    "keys",
    [{"desired": APP}, {"desired": "9"}, {"desired": "", "lock.x": "hold 5 60"}],
    ids=["deployed", "deleted", "first deployment in progress"],
)
def test_copied_files_neither_undo_a_deployment_nor_are_erased(leader, keys):
    leader.see(keys, {})
    writes = leader.run(f"read_overrides; {COPY_FILES}; read_saved_record >on-disk")
    assert not [each for each in writes if "value:7" in each]
    assert (leader.directory / "on-disk").read_text().strip() == keys["desired"]
    kept = {file.name: file.read_text() for file in (leader.directory / "rejected-applications").iterdir()}
    assert kept == {"desired": f"{COPIED}\n", "old.jar": "jar\n"}


def test_a_cluster_without_a_deployment_takes_copied_files(leader):
    leader.see({"desired": ""}, {})
    assert f"10 POST {{key:aether-infra.desired,value:{COPIED}}}" in leader.run(
        f"read_overrides; {COPY_FILES}"
    )


def test_a_disk_that_responds_again_restores_its_newer_record(leader):
    leader.see({}, {})
    writes = leader.run(
        f"""mkdir applications health; echo '{COPIED}' >"$RECORD"
        touch health/data-hung; avoid_hung_disk; rounds 0; rm health/data-hung; avoid_hung_disk; rounds 10"""
    )
    assert f"10 POST {{key:aether-infra.desired,value:{COPIED}}}" in writes


def test_a_node_publishes_the_epoch_before_its_first_report(leader):
    leader.see({"epoch": "", "node.a": ""}, {})
    assert leader.run("printenv AETHER_INFRA_KEEPER; rounds 0")[:3] == [
        "true",
        "0 POST {key:aether-infra.epoch,value:1000}",
        "0 POST {key:aether-infra.node.a,value:1 ok 0}",
    ]


def test_an_adoption_outranks_the_files_of_earlier_clusters(leader):
    leader.see({"epoch": "4000000000"}, {"g:app:1": {"g:web:2": "ACTIVE"}, "g:new:1": {"g:x:1": "ACTIVE"}})
    assert any("aether-infra.desired,value:4000000000;" in each for each in leader.run("rounds 0"))


def test_an_election_does_not_count_towards_the_expiry_of_a_lock(leader):
    leader.see({"lock.x": "hold 5 10"}, {})
    assert leader.run("keep_applications b 'a b c'; rounds 30") == []


@pytest.mark.parametrize(("keys", "seconds"), [({}, "10"), ({"lock.x": "hold 5 10"}, "2")])
def test_a_lock_ends_the_pause_of_every_core_node(leader, keys, seconds):
    leader.see(keys, {})
    assert leader.run("last_leader=b; await_next_round; echo $((clock - 1000))") == [seconds]


@pytest.mark.parametrize(
    ("record", "keys", "polls"),
    [
        ("1;a", "", 8),
        ("1;a", '"$KEY_DESIRED":"1;a"', 8),
        ("1;a", '"$KEY_DESIRED":"2;b"', 1),
        ("", '"$KEY_DESIRED":"1"', 1),
    ],
)
def test_a_new_record_ends_the_pause_during_a_deployment(leader, record, keys, polls):
    response = keys.replace('"', '\\"')
    commands = f"""touch /tmp/connected; locks=held record='{record}'
        get() {{ echo "{{{response}}}"; }}; pause() {{ echo "$1"; }}; await_next_round"""
    assert leader.run(commands) == ["0.25"] * polls


def test_a_stalled_application_is_reported_and_does_not_block_another(leader):
    leader.see({"applied": "1"}, {"g:other:1": {"g:x:1": "LOADING"}})
    assert leader.run("rounds 0 10 20") == [
        "0 APPLY g:web:2",
        (
            "20 POST {key:aether-infra.stalled,value:g:app:1 waits for Aether to start it: see the log of the leader;"
            "g:other:1 waits for g:x:1 to start}"
        ),
        "20 APPLY g:web:2",
    ]


@pytest.mark.parametrize(("failure", "minimums"), [(":", ["", "3"]), ("false", ["", ""])])
def test_only_the_second_blueprint_of_a_reset_pins_the_counts(leader, failure, minimums):
    """The counts stay wrong unless both are applied, so that the next plan has the reset again."""
    commands = f"""upload_jars() {{ :; }}; record='{APP}'
        admin_request() {{ echo "$(sed -n 's/^minAvailable = //p' /tmp/blueprint.toml)" >>writes; {failure}; }}
        act_on_application reset g:app:1"""
    assert leader.run(commands) == minimums


def test_the_report_ends_with_the_stall(leader):
    leader.see({"stalled": "g:app:1 waits"}, {"g:app:1": {"g:web:2": "ACTIVE"}})
    assert leader.run("rounds 0") == ["0 DELETE /api/config/aether-infra.stalled"]


@pytest.mark.parametrize(("applied", "deletes"), [("replacing g:app:1", True), ("replacing -", False)])
def test_the_recorded_version_is_stopped_only_if_its_jars_may_differ(leader, applied, deletes):
    leader.see({"applied": applied}, {"g:app:1": {"g:web:2": "ACTIVE"}})
    assert any("DELETE" in line for line in leader.run("rounds 0")) == deletes


def test_an_adopted_eviction_leaves_the_record(leader):
    id_ = "infra.aether:evict:1.0.0"
    leader.see({"desired": f"{APP};current {id_} {id_} 0 0 - {id_};current {id_} g:x:1 1 0 - g:x:1"}, {})
    assert leader.run("rounds 0") == [f"0 POST {{key:aether-infra.desired,value:2{APP[1:]}}}"]


def test_a_stored_copy_is_not_an_eviction(leader):
    record = f"{APP};previous g:app:1 g:web:1 3 0 - infra.aether:jar-1:1.0.0"
    leader.see({"desired": record}, {"g:app:1": {"g:web:2": "ACTIVE"}})
    assert leader.run("rounds 0") == []


def test_the_record_wins_over_a_blueprint_jar_that_another_tool_has_left_behind(leader):
    leader.see({}, {})
    leader.respond("/repository/g/app/1/app-1.jar", "names g:web:1")
    assert leader.run("rounds 0") == ["0 POST {artifact:g:app:1}", "0 APPLY g:web:2"]


def test_a_jar_that_another_tool_has_replaced_is_saved_again(leader, tmp_path):
    for generation in "12":
        leader.see({"desired": generation + APP[1:]}, {"g:app:1": {"g:web:2": "ACTIVE"}})
        leader.respond("/repository/g/app/1/app-1.jar", generation)
        leader.run("rounds 0")
    assert (tmp_path / "applications/g/app/1/app-1.jar").read_text() == '"2"'


def test_a_failed_download_is_retried(leader, tmp_path):
    leader.see({}, {"g:app:1": {"g:web:2": "ACTIVE"}})
    leader.run("rounds 0; echo jar >node/_repository_g_web_2_web-2.jar; rounds 20")
    assert (tmp_path / "applications/g/web/2/web-2.jar").read_text() == "jar\n"


def test_a_node_publishes_its_address(leader):
    leader.see({"lock.x": "hold 5 10"}, {})
    commands = 'getent() { [ "$2" = a ] && echo 10.0.0.7 STREAM a; }; rounds 0'
    assert leader.run(commands) == ["0 POST {key:aether-infra.address.a,value:10.0.0.7}"]


def test_metrics_add_the_supervisors_view_to_those_of_the_node(leader, tmp_path):
    leader.see({"desired": f"{APP};current g:two:1 g:x:1 3 0 - g:x:1"}, {"g:app:1": {"g:web:2": "ACTIVE"}})
    leader.respond(ALPHA.routes.status, {"leader": "a"})
    (tmp_path / "node/_api_metrics_prometheus").write_text("jvm_threads 40\n")
    printed = leader.run(f'touch /tmp/joined-once /tmp/connected; is_live() {{ [ "$1" != c ]; }}; {SCRAPE}')
    assert printed == [
        "aether_infra_core_node 1",
        "aether_infra_joined 1",
        "aether_infra_serving 0",
        "aether_infra_core_nodes 3",
        "aether_infra_core_nodes_seen 2",
        "aether_infra_quorum 2",
        "aether_infra_restarts_total 0",
        *(
            f'aether_infra_problem{{cause="{each}"}} 0'
            for each in leader.run("echo $KNOWN_PROBLEMS")[0].split()
        ),
        "aether_infra_storage_writable 1",
        "aether_infra_writes_failing 0",
        'aether_infra_application_running{application="g:app"} 1',
        'aether_infra_application_running{application="g:two"} 0',
        'aether_infra_application_complete{application="g:app"} 1',
        'aether_infra_application_complete{application="g:two"} 0',
        "aether_infra_last_update_timestamp_seconds 1000",
        "jvm_threads 40",
    ]


def test_metrics_list_the_saved_applications_while_the_node_is_down(leader, tmp_path):
    (tmp_path / "applications").mkdir()
    (tmp_path / "applications/desired").write_text(APP)
    printed = leader.run("is_live() { false; }; is_writable() { false; }; " + SCRAPE)
    names = ["joined", "core_nodes_seen", "storage_writable", 'application_running{application="g:app"}']
    assert {f"aether_infra_{name} 0" for name in names} <= {*printed}
