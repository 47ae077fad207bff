"""`app`, `status` and `logs` against the fake of Aether 1.0.0-rc4."""

import json
import time
from contextlib import ExitStack, nullcontext
from datetime import UTC, datetime
from types import SimpleNamespace

import pytest
from runtime_jars import write_application
from runtime_supervisors import SupervisedCluster

from aether_infra.applications import session
from aether_infra.applications.desired import Record
from aether_infra.applications.jars import read_class, repository_path
from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.cluster.aether_versions import RC4_RELEASE
from aether_infra.operations import merged_logs
from aether_infra.operations.connection import READ_ROLES, find_key
from aether_infra.remote.management_api import ManagementApi

SLICE = "com.example:ping-ping:1.0.0"


@pytest.fixture
def cluster(request):
    return SupervisedCluster(getattr(request, "param", 3))


@pytest.fixture
def url(cluster, monkeypatch):
    monkeypatch.setenv("AETHER_API_KEY", "admin")
    monkeypatch.setattr(session, "POLL_SECONDS", 0.01)
    with cluster.serve() as address:
        yield address
    assert not cluster.not_found


@pytest.fixture
def cli(url, capsys):
    """Runs a command, and returns its exit code and output."""
    return lambda *arguments: (run([*arguments, "--url", url]), "".join(capsys.readouterr()))


@pytest.fixture
def deploy(cli, tmp_path):
    def deploy_(name="ping", version="1.0.0", *options, **build):
        return cli("app", "deploy", *map(str, write_application(tmp_path, name, version, **build)), *options)

    return deploy_


def running(cluster):
    return {target.artifact: target.instances for target in cluster.state.targets.values()}


def recorded(cluster):
    record = Record.parse(cluster.state.overrides.get("aether-infra.desired", ""))
    return [version.id for version in record.current.values()]


@pytest.mark.parametrize("cluster", [3, 5], indirect=True)
def test_a_first_application_runs_on_every_core_node_and_is_recorded(cluster, cli, deploy):
    code, output = deploy()
    assert (code, "GET /ping" in output) == (0, True), output
    size = len(cluster.state.voters)
    assert running(cluster) == {SLICE: size}
    overrides = cluster.state.overrides
    record = Record.parse(overrides["aether-infra.desired"])
    assert overrides["aether-infra.applied"] == str(record.generation)
    assert [each.stored for each in record.current["com.example:ping"].entries] == [
        "com.example:ping:1.0.0",
        SLICE,
    ]
    assert not [key for key in overrides if "lock" in key]
    [listed] = json.loads(cli("app", "list", "--json")[1])
    assert listed["slices"][0]["instances"] == {f"node-{number + 1}": "ACTIVE" for number in range(size)}


def test_applications_are_deployed_again_and_deleted_one_at_a_time(cluster, cli, deploy):
    assert (deploy()[0], deploy("pong")[0]) == (0, 0)
    assert "com.example:ping is unchanged" in deploy()[1]
    assert cli("app", "delete", "ping", "--yes")[0] == 0
    assert (recorded(cluster), [*running(cluster)]) == (
        ["com.example:pong:1.0.0"],
        ["com.example:pong-ping:1.0.0"],
    )
    assert (deploy()[0], cli("status")[0]) == (0, 0)


def test_a_recorded_version_that_is_down_starts_again(cluster, deploy):
    deploy()
    cluster.state.blueprints.clear()
    cluster.state.targets.clear()
    assert (deploy()[0], running(cluster)) == (0, {SLICE: 3})


def read_code(cluster):
    """The class of the one slice that runs."""
    [artifact] = running(cluster)
    return read_class(cluster.state.files[repository_path(artifact)], "example.ping.Ping")


@pytest.mark.parametrize("options", [[], ["--stop-first"]])
@pytest.mark.parametrize("versions", [("1.0.0", "1.0.1"), ("1.0.0", "1.0.0"), ("1.0.0-SNAPSHOT",) * 2])
def test_a_release_and_its_rollback_leave_one_version(cluster, cli, deploy, versions, options):
    deploy("ping", versions[0], code="old")
    code, output = deploy("ping", versions[1], *options, code="new")
    assert (code, read_code(cluster), "aether-infra-" in output) == (0, b"new", False), output
    assert (output.index("Stopping") < output.index("Starting")) == bool(options)
    assert "is unchanged" in deploy("ping", versions[1], code="new")[1]
    for expected in (b"old", b"new"):
        assert (cli("app", "rollback", "ping", *options)[0], read_code(cluster)) == (0, expected)
        assert (recorded(cluster), cli("status")[0]) == ([*cluster.state.blueprints], 0)


@pytest.mark.parametrize(
    ("options", "outcome"),
    [([], "Nothing was stopped"), (["--stop-first"], "previous version is serving again")],
)
def test_the_old_version_outlives_one_that_cannot_start(cluster, cli, deploy, options, outcome):
    deploy()
    code, output = deploy("ping", "0.0.0", *options)
    assert (code, outcome in output, running(cluster)) == (1, True, {SLICE: 3})
    assert (recorded(cluster), cli("status")[0]) == ([*cluster.state.blueprints], 0)


def test_a_version_that_makes_no_progress_is_given_up(cluster, deploy):
    deploy()
    cluster.stuck.add(cluster.process("node-2"))
    code, output = deploy("ping", "1.0.1", "--start-timeout", "1")
    assert (code, "has not started within 1 s" in output, running(cluster)) == (1, True, {SLICE: 3})


def test_a_deleted_version_can_return_with_other_content(cluster, cli, deploy):
    deploy()
    cli("app", "delete", "ping", "--yes")
    assert (deploy(code="changed")[0], read_code(cluster)) == (0, b"changed")


def test_a_build_keeps_its_suffix_after_a_restart_has_emptied_the_repository(cluster, deploy):
    deploy()
    deploy(code="changed")
    cluster.state.files = {path: jar for path, jar in cluster.state.files.items() if "aether-infra-" in path}
    assert "is unchanged" in deploy(code="changed")[1]


def test_a_release_warns_if_the_repairs_are_off(cluster, deploy):
    assert "the repairs are off" not in deploy()[1]
    cluster.settings.clear()
    assert "warning: the repairs are off, so the old version stops first" in deploy("ping", "1.0.1")[1]


def test_a_build_is_checked_before_a_tunnel_is_opened(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(Target, "find", lambda _: SimpleNamespace(release=RC4_RELEASE))
    assert run(["app", "deploy", *map(str, write_application(tmp_path, envelope="7"))]) == 2
    assert "in pom.xml" in capsys.readouterr().err


def test_a_build_for_another_sdk_gets_the_line_to_change(cluster, deploy):
    code, output = deploy(envelope="7")
    assert (code, cluster.state.files) == (2, {})
    assert "is too old for Aether 1.0.0-rc4: it has envelope version 7" in output
    assert "set <aether.version>1.0.0-rc4</aether.version> in pom.xml" in output
    assert "is too new" in deploy(envelope="1008")[1]
    assert deploy(envelope="1007")[0] == 0


def test_a_version_that_cannot_start_is_not_recorded(cluster, cli, deploy):
    code, output = deploy("ping", "0.0.0")
    assert (code, recorded(cluster), running(cluster)) == (1, [], {})
    assert "cannot start: java.lang.IllegalStateException: this version cannot start" in output
    assert "Nothing was deployed" in output
    assert (cli("status")[0], deploy()[0]) == (0, 0)


def test_a_release_fails_unless_every_connected_node_starts_it(cluster, deploy):
    cluster.stuck.add(cluster.process("node-2"))
    code, output = deploy("ping", "1.0.0", "--timeout", "1")
    assert (code, recorded(cluster), running(cluster)) == (1, [], {})
    assert "has 2 of 3 instances, LOADING on node-2" in output


@pytest.mark.parametrize(
    ("storage", "reason"),
    [
        ({}, "still restoring"),
        ({"node-1": "ok", "node-2": "unwritable", "node-3": "unwritable"}, "/data is full"),
    ],
)
def test_nothing_is_released_unless_a_quorum_can_save_it(cluster, deploy, storage, reason):
    cluster.storage = storage
    code, output = deploy("ping", "1.0.0", "--timeout", "1")
    assert (code, reason in output, running(cluster)) == (1, True, {}), output


def test_a_backup_is_restored_after_a_deletion(cluster, cli, deploy, tmp_path):
    file = str(tmp_path / "backup.tar.gz")
    deploy()
    assert (cli("app", "backup", file)[0], cli("app", "delete", "ping", "--yes")[0]) == (0, 0)
    assert (cli("app", "restore", file, "--yes")[0], running(cluster)) == (0, {SLICE: 3})


def test_a_slot_is_down_until_its_new_process_has_the_seat(cluster, cli, deploy):
    cluster.state.remove(cluster.process("node-1"))
    cluster.start("node-1", gets_seat=False)
    assert deploy()[0] == 0
    code, output = cli("status")
    assert (code, "node-1 is not connected to node-2" in output) == (1, True)
    assert "has 2 of 3 instances" in output
    assert "first core node" not in output
    assert cli("app", "list")[0] == 1

    cluster.state.remove(cluster.process("node-1"))
    cluster.start("node-1")
    assert "running, but node-1 may not be in the load balancer yet" in cli("status")[1]
    cluster.state.started_at[cluster.process("node-1")] -= 10
    cluster.state.overrides["aether-infra.serving.node-1"] = str(int(time.time()) - 1)
    cluster.state.overrides["aether-infra.restarts.node-1"] = f"1 {int(time.time())} Aether is frozen [a=b]"
    code, output = cli("status")
    assert (code, "Cluster is healthy: 3 core nodes, 0 workers, leader node-2." in output) == (0, True)
    assert "node-1  Aether is frozen" in output
    assert "-r0" not in output


@pytest.mark.parametrize("cluster", [5], indirect=True)
@pytest.mark.parametrize("slot", ["node-1", "node-5"])
def test_status_names_the_slot_without_which_the_cluster_has_formed(cluster, cli, slot):
    cluster.state.voters.remove(cluster.process(slot))
    cluster.state.leader = cluster.state.voters[0]
    cluster.state.remove(cluster.process(slot))
    code, output = cli("status")
    assert (code, f"{slot} is not connected" in output) == (1, True)


def test_status_reports_a_lost_quorum_and_nothing_is_released(cluster, cli, deploy):
    for slot in ("node-1", "node-2"):
        cluster.state.remove(cluster.process(slot))
    code, output = cli("status")
    assert (code, "there is no quorum: 1 of 3 core nodes connected" in output) == (1, True)
    assert "the cluster has no leader, so it cannot accept changes" in deploy()[1]


def test_status_does_not_accept_a_dead_leader_whose_slot_runs_again(cluster, cli):
    dead = cluster.process("node-1")
    cluster.state.remove(dead)
    cluster.start("node-1", gets_seat=False)
    cluster.state.leader = dead
    code, output = cli("status")
    assert (code, "node-3 has no leader" in output) == (1, True)


def test_status_reports_a_stall_of_writes(cluster, cli):
    cluster.is_stalled = True
    code, output = cli("status")
    assert (code, "writes are failing" in output) == (1, True)
    assert "the supervisors restart all core nodes by themselves" in output
    assert "restart --all" not in output


def test_key_admit_names_the_way_to_change_the_secret(cli):
    code, output = cli("key", "admit")
    assert (code, "stop all core nodes and then start them" in output) == (1, True)


def test_logs_show_the_events_without_our_bookkeeping(url, deploy, monkeypatch):
    deploy()
    monkeypatch.setattr(merged_logs, "open_api", lambda _, key: nullcontext(ManagementApi.connect(url, key)))
    with ExitStack() as stack:
        events = merged_logs.EventSource(SimpleNamespace(cleanup=stack)).read(datetime.now(UTC))
        entries = list(filter(merged_logs.LevelFilter(None).accepts, events))
    assert sorted(entry.text for entry in entries) == [
        f"INFO DEPLOYMENT_COMPLETED Deployed {SLICE} on {slot} artifact={SLICE} nodeId={slot}"
        for slot in ("node-1", "node-2", "node-3")
    ]
    assert all(abs(entry.time.timestamp() - time.time()) < 600 for entry in entries)


@pytest.mark.parametrize("command", [["status"], ["app", "list"]])
def test_a_reading_command_chooses_a_key_that_the_nodes_accept(cli, deploy, monkeypatch, command):
    deploy()
    keys = {"AETHER_API_KEYS": "admin:operator:service:ADMIN;operator:aether-infra:service:OPERATOR"}
    access = SimpleNamespace(
        cluster=SimpleNamespace(release=RC4_RELEASE), keys=SimpleNamespace(read=keys.get)
    )
    monkeypatch.setenv("AETHER_API_KEY", "operator")
    code, output = cli(*command)
    assert code == 1
    assert "aether-infra key --role admin" in output
    monkeypatch.delenv("AETHER_API_KEY")
    monkeypatch.setenv("AETHER_API_KEY", find_key(access, READ_ROLES))
    assert cli(*command)[0] == 0
