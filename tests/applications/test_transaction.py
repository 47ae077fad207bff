"""What a command does by itself when a change fails. No supervisor runs, because it would repair a mistake."""

from unittest.mock import Mock

import pytest
from attrs import evolve
from deployment_scenario import OTHER, SHOP, Scenario, build, deploy
from faulty_aether import DETECTION_SECONDS, Fault, FaultyCluster

from aether_infra.applications import responses
from aether_infra.applications.declared_routes import DeclaredRoute
from aether_infra.applications.failover import NoCoreNodeError
from aether_infra.applications.jars import Blueprint, read_slice
from aether_infra.applications.ledger import Ledger
from aether_infra.applications.lock import SERVING_EXPIRY_SECONDS
from aether_infra.applications.responses import Route
from aether_infra.applications.transaction import HANDED_OVER, RESTORE_SECONDS, begin
from aether_infra.remote.management_api import ApiError

APPLIED = "aether-infra.applied"
THIRD = "org.example:third"
REBUILT = build(SHOP, "1.1.0", 1, content="rebuilt")
REBUILD = deploy(f"{SHOP}:1.1.0", REBUILT)
UPDATE = deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 1))
FIRST = deploy(f"{THIRD}:1.0.0", build(THIRD, "1.0.0", 1))


def delete(transaction):
    transaction.delete(SHOP)


def add_migration(transaction):
    """Change only the shop's blueprint."""
    version = transaction.record.current[SHOP]
    blueprint = Blueprint(version.id, {}, {"schema/V001__tables.sql": b"create table t ()"})
    transaction.deploy(blueprint.with_slices(version.instances), [])


each_change = pytest.mark.parametrize(
    "change", [FIRST, UPDATE, REBUILD, delete], ids=["first", "update", "rebuild", "deletion"]
)


@pytest.fixture
def scenario(simulation):
    scenario = Scenario(simulation, slices=1)
    simulation.watched.clear()
    return scenario


def is_applied(simulation):
    return simulation.cluster.config[APPLIED] == str(simulation.record.generation)


def once(simulation, condition, action):
    """Act before the first request at which the condition holds."""

    def check(*_):
        if condition():
            simulation.before_request = lambda *_: None
            action()

    simulation.before_request = check


def once_recorded(simulation, action):
    before = simulation.record
    once(simulation, lambda: simulation.record != before, action)


def reject():
    raise ApiError("rejected", 500)


def expire_lock(simulation):
    config = simulation.cluster.config
    [key] = (each for each in config if ".lock." in each)
    del config[key]
    config["aether-infra.expired"] = key
    simulation.suspend_cli(SERVING_EXPIRY_SECONDS + 1)


@each_change
@pytest.mark.parametrize("stop_first", [False, True])
def test_a_finished_change_leaves_nothing_to_the_nodes(scenario, simulation, change, stop_first):
    assert scenario.run(change, stop_first=stop_first) == "done"
    assert is_applied(simulation)
    recorded = {artifact for each in simulation.record.current.values() for artifact in each.slices}
    assert scenario.cluster.list_running("node-1") == recorded


@pytest.mark.parametrize(
    ("change", "has_begun", "announcement"),
    [
        (REBUILD, lambda cluster: REBUILT.items() <= cluster.jars.items(), "replacing -"),
        (FIRST, lambda cluster: f"{THIRD}:1.0.0" in cluster.blueprints, f"replacing {THIRD}:1.0.0"),
        (delete, lambda cluster: SHOP not in cluster.config["aether-infra.desired"], "0"),
    ],
    ids=["upload", "start", "deletion"],
)
def test_a_killed_command_has_announced_what_it_began(scenario, simulation, change, has_begun, announcement):
    once(simulation, lambda: has_begun(scenario.cluster), simulation.kill_cli)
    assert scenario.run(change, stop_first=True) == "killed"
    assert scenario.cluster.config[APPLIED].split()[:2] == announcement.split()


@pytest.mark.parametrize(
    ("change", "stop_first", "ending"),
    [
        (FIRST, False, "Nothing was deployed"),
        (UPDATE, False, "Nothing was stopped"),
        (REBUILD, False, "Nothing was stopped"),
        (UPDATE, True, "The previous version is serving again"),
        (REBUILD, True, "The previous version is serving again"),
        (delete, False, "did not save the change"),
    ],
    ids=["first", "update", "rebuild", "update that stops first", "rebuild that stops first", "deletion"],
)
def test_a_change_that_times_out_before_it_is_saved_is_undone(
    scenario, simulation, monkeypatch, change, stop_first, ending
):
    before, running = simulation.record, scenario.cluster.list_running("node-1")
    monkeypatch.setattr(simulation, "_save", lambda _node: None)
    assert scenario.run(change, timeout_seconds=15, stop_first=stop_first).endswith(ending)
    assert (simulation.record.current, simulation.record.previous) == (before.current, before.previous)
    assert scenario.cluster.list_running("node-1") == running
    assert scenario.serves(scenario.current)
    assert is_applied(simulation) == (change is not delete)


@pytest.mark.parametrize(("change", "replaced"), [(REBUILD, f"{SHOP}:1.1.0"), (add_migration, "-")])
def test_a_killed_rollback_has_announced_what_differs(scenario, simulation, monkeypatch, change, replaced):
    before = simulation.record
    monkeypatch.setattr(simulation, "_save", lambda _node: None)
    once_recorded(simulation, lambda: once_recorded(simulation, simulation.kill_cli))
    assert scenario.run(change, timeout_seconds=15, stop_first=True) == "killed"
    assert simulation.record.current == before.current
    assert scenario.cluster.config[APPLIED].split()[:2] == ["replacing", replaced]


@pytest.mark.parametrize(("change", "ending"), [(UPDATE, HANDED_OVER), (delete, "in time")])
def test_a_command_that_has_lost_its_lock_fails_and_undoes_nothing(
    scenario, simulation, monkeypatch, change, ending
):
    monkeypatch.setattr(simulation, "_save", lambda _node: None)
    generation = simulation.record.generation
    once_recorded(simulation, lambda: expire_lock(simulation))
    assert scenario.run(change).endswith(ending)
    assert simulation.record.generation == generation + 1


@each_change
def test_a_change_that_is_saved_while_the_lock_expires_succeeds(scenario, simulation, capsys, change):
    once_recorded(simulation, lambda: expire_lock(simulation))
    assert scenario.run(change) == "done"
    assert "the lock expired, but the change is saved" in capsys.readouterr().err


@pytest.mark.parametrize(("disks", "outcome"), [(1, "did not save the change"), (2, "done")])
def test_a_commit_needs_the_disks_of_a_quorum(scenario, simulation, monkeypatch, disks, outcome):
    save = simulation._save  # noqa: SLF001
    monkeypatch.setattr(
        simulation, "_save", lambda node: node in scenario.cluster.nodes[:disks] and save(node)
    )
    assert outcome in scenario.run(UPDATE, timeout_seconds=15)


@each_change
@pytest.mark.parametrize("error", [ApiError("rejected", 500), NoCoreNodeError("no core node is available")])
def test_nothing_after_the_commit_fails_the_command(scenario, simulation, monkeypatch, capsys, change, error):
    commit = Ledger.commit

    def commit_and_fail(ledger, record):
        commit(ledger, record)
        simulation.before_request = Mock(side_effect=error)

    monkeypatch.setattr(Ledger, "commit", commit_and_fail)
    assert scenario.run(change) == "done"
    assert "warning: the change is saved, but" in capsys.readouterr().err


def test_a_command_that_loses_its_lock_after_the_commit_stops_nothing(
    scenario, simulation, monkeypatch, capsys
):
    """Another command may have started a further version by then."""
    commit = Ledger.commit

    def commit_and_pause(ledger, record):
        commit(ledger, record)
        expire_lock(simulation)

    monkeypatch.setattr(Ledger, "commit", commit_and_pause)
    assert scenario.run(UPDATE) == "done"
    assert "the clean-up is left to the nodes: the lock expired" in capsys.readouterr().err
    assert not scenario.stops


def test_a_deletion_that_may_not_be_saved_stops_nothing(scenario, simulation):
    once_recorded(simulation, Mock(side_effect=NoCoreNodeError("no core node is available")))
    assert "no core node" in scenario.run(delete)
    assert not scenario.stops


def test_a_rollback_overwrites_no_jar_without_the_lock(scenario, simulation):
    def fail_late():
        expire_lock(simulation)
        reject()

    once(simulation, lambda: REBUILT.items() <= scenario.cluster.jars.items(), fail_late)
    assert "The rollback did not finish: the lock expired" in scenario.run(REBUILD, stop_first=True)
    assert REBUILT.items() <= scenario.cluster.jars.items()


@pytest.mark.parametrize("earlier", [{}, {APPLIED: f"replacing {OTHER}:1.0.0"}], ids=["finished", "killed"])
def test_a_failed_upload_leaves_the_state_of_the_earlier_command(scenario, simulation, earlier):
    cluster = scenario.cluster
    cluster.config |= earlier
    before = simulation.record, cluster.config[APPLIED]
    once(simulation, lambda: REBUILT.items() <= cluster.jars.items(), reject)
    assert scenario.run(REBUILD, stop_first=True).endswith("Nothing was stopped")
    assert (simulation.record, cluster.config[APPLIED]) == before
    assert scenario.current.items() <= cluster.jars.items()


@each_change
@pytest.mark.parametrize("problem", ["no leader", "only 1 of 3 core nodes"])
def test_a_cluster_that_cannot_save_a_change_is_left_alone(scenario, simulation, change, problem):
    cluster = scenario.cluster
    before = simulation.record, dict(cluster.jars)
    if problem == "no leader":
        cluster.leader = "none"
    else:
        cluster.dead = dict.fromkeys(cluster.nodes[1:], cluster.now - DETECTION_SECONDS)
    assert problem in scenario.run(change)
    assert (simulation.record, cluster.jars) == before


def test_a_command_continues_on_another_node(scenario, simulation):
    once_recorded(simulation, lambda: scenario.cluster.kill("node-2"))
    assert scenario.run(FIRST, "node-2") == "done"


def test_an_application_cannot_take_a_slice_of_another(scenario):
    outcome = scenario.run(deploy(f"{THIRD}:1.0.0", build(SHOP, "2.0.0", 1)), timeout_seconds=15)
    assert f"already belongs to {SHOP}" in outcome


def test_a_first_version_cannot_be_rolled_back(scenario):
    assert "has no previous version" in scenario.run(lambda each: each.roll_back(OTHER))


def test_what_another_tool_has_deployed_is_recorded_before_a_change_begins(scenario, simulation):
    scenario.update_with_another_tool()
    once(simulation, lambda: scenario.cluster.config[APPLIED] == "replacing -", simulation.kill_cli)
    assert scenario.run(FIRST) == "killed"
    assert simulation.record.current[SHOP].slices.keys() == scenario.current.keys()


@pytest.mark.parametrize("was_interrupted", [False, True])
def test_the_same_version_restarts_only_if_other_jars_may_run(scenario, simulation, was_interrupted):
    previous = simulation.record.previous
    if was_interrupted:
        scenario.cluster.config[APPLIED] = f"replacing {SHOP}:1.1.0"
    assert scenario.run(deploy(f"{SHOP}:1.1.0", scenario.current)) == "done"
    assert bool(scenario.stops) == was_interrupted
    assert simulation.record.previous == previous


@pytest.mark.parametrize(
    ("was_interrupted", "down_seconds", "waited_seconds"),
    [(False, 600, 0), (True, 0, 0), (True, 8, 8), (True, 600, RESTORE_SECONDS)],
)
def test_the_nodes_get_time_to_restore_what_a_killed_command_has_stopped(
    scenario, simulation, was_interrupted, down_seconds, waited_seconds
):
    cluster = scenario.cluster
    started_at = cluster.now
    cluster.events.clear()
    for instance in cluster.instances.values():
        instance.active_at = started_at + down_seconds
    if was_interrupted:
        cluster.config[APPLIED] = "0"
    with begin(simulation.connect("node-1"), timeout_seconds=50):
        assert cluster.now - started_at == pytest.approx(waited_seconds, abs=1)


def test_a_first_deployment_waits_for_a_slow_instance(scenario, simulation, monkeypatch):
    monkeypatch.setattr(FaultyCluster, "occurs", lambda _, fault, *__: fault is Fault.SLOW_INSTANCE)
    monkeypatch.setattr(simulation.rng, "uniform", lambda shortest, _: shortest)
    assert scenario.run(FIRST) == "done"
    assert f"{THIRD}-0:1.0.0" in scenario.cluster.list_running("node-3")


def test_a_deployment_returns_only_the_routes_that_aether_has_published(simulation, monkeypatch, capsys):
    published, missing = Route("GET", "/orders/{id}"), Route("GET", "/carts")
    monkeypatch.setattr(responses, "read_routes", lambda _: [Route("GET", "/orders/")])
    [(artifact, jar)] = REBUILT.items()
    blueprint = Blueprint(f"{SHOP}:1.1.0", {}, {}).with_slices({artifact: 3})
    declared = tuple(DeclaredRoute(*each, "public", artifact) for each in (published, missing))
    slice_ = evolve(read_slice(jar, artifact), declared_routes=declared)
    with begin(simulation.connect("node-1"), timeout_seconds=300) as transaction:
        _, routes = transaction.deploy(blueprint, [slice_])
    assert routes == [published]
    assert "published 1 of the 2 routes" in capsys.readouterr().err


def test_a_new_blueprint_for_the_running_slices_never_omits_one(simulation):
    scenario = Scenario(simulation, slices=2)
    simulation.watched = {
        SHOP: lambda: scenario.cluster.blueprints[f"{SHOP}:1.1.0"].keys() == scenario.current.keys()
    }
    assert scenario.run(add_migration) == "done"
    assert not simulation.outages[SHOP]


def test_a_deployment_runs_its_migrations_and_a_rollback_runs_none(scenario):
    assert scenario.run(add_migration) == "done"
    assert (scenario.cluster.migrations, scenario.stops) == (1, {})
    assert scenario.run(UPDATE) == "done"
    assert scenario.run(lambda each: each.roll_back(SHOP)) == "done"
    assert scenario.cluster.migrations == 1
