"""A worker in the load balancer runs some version of each application. If that is not the record, `status` fails."""

import io
import random
import zipfile
from contextlib import closing

import pytest
from deployment_scenario import OTHER, SHOP, Scenario, build, deploy
from simulated_worker import SimulatedWorker
from simulation import Simulation
from worker_fleet import TRAFFIC, TURNS, Fleet

from aether_infra.applications import session
from aether_infra.applications.backups import backup
from aether_infra.applications.core_reports import CoreReports
from aether_infra.applications.jars import Blueprint
from aether_infra.applications.worker_wait import wait_for_workers
from aether_infra.cli.main import run
from aether_infra.cluster.worker_report import WORKER_KEY
from aether_infra.operations.health import check_cluster
from aether_infra.operations.missing_repairs import NO_REPORT
from aether_infra.operations.worker_health import warn_of_unreported_workers

pytestmark = pytest.mark.scenarios

NEW = build(SHOP, "2.0.0", 1)
UPDATE = deploy(f"{SHOP}:2.0.0", NEW)
OVERDUE_SECONDS = 210
LONGEST_SECONDS = 930
"""The limits in `docs/reference/timeouts.md`, without and with turns."""


@pytest.fixture
def scenario(simulation):
    yield Scenario(simulation, slices=1)
    assert not simulation.outages.get(TRAFFIC)
    assert not simulation.outages.get(TURNS)


def test_a_scale_in_and_a_start_during_a_release_cause_no_warning(scenario, simulation, capsys):
    fleet = Fleet(scenario, 1)

    def replace_worker():
        fleet.workers[0].stop()
        SimulatedWorker(simulation, "worker-2")

    scenario.interrupt(replace_worker, writes=3, reads=0)
    assert scenario.run(UPDATE) == "done"
    assert "warning" not in capsys.readouterr().err
    assert not fleet.check().problems
    fleet.await_settled(20)


def test_workers_take_turns_to_stop_first_and_the_command_waits(scenario, capsys):
    fleet = Fleet(scenario, 3)
    for worker in fleet.workers:
        worker.downloads.clear()
    assert scenario.run(UPDATE, stop_first=True) == "done"
    assert "warning" not in capsys.readouterr().err.partition("Waiting for 3 workers")[2]
    assert fleet.has_settled()
    assert [each.downloads for each in fleet.workers] == [["node-1"], ["node-2"], ["node-3"]]
    assert not any("behind" in report for each in fleet.workers for report in each.core_writes)


def test_after_a_stop_a_worker_returns_to_the_old_version(scenario, simulation):
    fleet = Fleet(scenario, 1)
    [worker] = fleet.workers
    worker.broken = {*NEW}
    assert scenario.run(UPDATE, stop_first=True) == "done"
    for restarts in (0, 1):
        simulation.sleep(210 * restarts)
        assert (worker.has("serving"), len(worker.restarts)) == (True, restarts)
        assert worker.artifacts > {*scenario.current}
        assert "worker-1: the deployed version" in fleet.check().problems[0]
    assert not fleet.check(is_deploy=True).problems
    assert scenario.run(lambda each: each.roll_back(SHOP)) == "done"
    assert fleet.has_settled()


def test_status_fails_as_soon_as_the_command_has_quoted_a_failure(scenario):
    fleet = Fleet(scenario, 1)
    [worker] = fleet.workers
    worker.broken, worker.error = {*NEW}, "no database"
    assert scenario.run(UPDATE) == "done"
    health = fleet.check()
    [problem] = health.problems
    assert "worker-1: the deployed version of an application does not start" in problem
    assert f"{SHOP}:2.0.0 does not start: no database" in health.nodes[-1].details
    assert not fleet.check(is_deploy=True).problems
    assert scenario.run(lambda each: each.roll_back(SHOP)) == "done"
    assert not fleet.check().problems


def test_workers_restart_in_turn_after_a_database_fault(scenario):
    fleet = Fleet(scenario, 2)
    for worker in fleet.workers:
        worker.has_database = False
    assert scenario.run(UPDATE) == "done"
    for worker in fleet.workers:
        worker.has_database = True
    fleet.await_settled(300)
    assert [len(each.restarts) for each in fleet.workers] == [1, 1]


def test_the_leader_names_a_worker_that_cannot_say_that_it_is_behind(scenario, simulation):
    fleet = Fleet(scenario, 1)
    fleet.workers[0].is_cut_off = True
    assert scenario.run(UPDATE) == "done"
    assert not fleet.check().problems
    simulation.sleep(OVERDUE_SECONDS - 60)
    assert "worker-1: the last deployment has not been confirmed" in fleet.check().problems[0]
    fleet.workers[0].is_cut_off = False
    fleet.await_settled(15)


def test_a_vanished_report_is_no_success(scenario, simulation, capsys):
    fleet = Fleet(scenario, 1)
    [worker] = fleet.workers
    worker.is_cut_off = worker.is_unreachable = True
    assert scenario.run(UPDATE) == "done"
    assert "warning: the report of worker-1 has vanished" in capsys.readouterr().err
    warn_of_unreported_workers(simulation.connect("node-1"), fleet.access)
    [problem] = fleet.check().problems
    assert problem.startswith("worker-1: the worker runs, but has no current report")
    assert f"warning: {problem}" in capsys.readouterr().err
    warnings = fleet.check(is_deploy=True).warnings
    assert [str(each) for each in warnings if each.cause is not NO_REPORT] == [problem]
    worker.is_cut_off = worker.is_unreachable = False
    fleet.await_settled(15)


@pytest.mark.parametrize(
    ("timeout", "warning"),
    [(300, ""), (65, "cannot confirm the change on worker-1 yet, because workers do not report during the")],
)
def test_no_worker_is_blamed_while_a_core_node_starts(scenario, monkeypatch, capsys, timeout, warning):
    fleet, starting = Fleet(scenario, 1), scenario.simulation.starting
    monkeypatch.setattr(CoreReports, "starting", starting)
    starting.add("node-2")
    scenario.cluster.later(90, starting.clear)
    assert scenario.run(UPDATE, timeout_seconds=timeout) == "done"
    assert capsys.readouterr().err.partition("warning: ")[2].partition(" start of node-2")[0] == warning
    assert fleet.runs_record(fleet.workers[0])


def test_the_turn_of_one_worker_hides_no_failure_of_another(simulation, capsys):
    reports = {f"{WORKER_KEY}a": "- switching 1;;;", f"{WORKER_KEY}b": "- serving 1;g:shop:1;behind;"}
    simulation.cluster.config |= {"aether-infra.desired": "2", **reports}
    wait_for_workers(simulation.connect("node-1"), 5, known=["c"])
    warnings = capsys.readouterr().err
    for each in ("change on a yet, because the workers are", "b has not followed", "of c has vanished"):
        assert each in warnings


def test_a_repeated_renewal_of_the_released_lock_is_deleted_again(simulation):
    config = simulation.cluster.config
    config |= {"aether-infra.desired": "2", f"{WORKER_KEY}a": "- serving 1;;;"}
    config |= {f"aether-infra.lock.{each}": "hold 1 30" for each in ("own", "other")}
    wait_for_workers(simulation.connect("node-1"), 3, finished_lock="lock.own")
    assert [key for key in config if ".lock." in key] == ["aether-infra.lock.other"]


def test_a_deletion_reaches_a_worker_that_has_also_missed_a_restart_of_the_core_nodes(scenario):
    fleet = Fleet(scenario, 1)
    fleet.workers[0].is_cut_off = True
    assert scenario.run(lambda each: each.delete(SHOP), timeout_seconds=15) == "done"
    scenario.cluster.config["aether-infra.epoch"] = f"{scenario.cluster.now:.0f}"
    fleet.workers[0].is_cut_off = False
    fleet.await_settled(10)


def test_an_application_that_the_core_nodes_may_have_lost_is_named_until_a_restart(scenario, simulation):
    fleet = Fleet(scenario, 1)
    fleet.workers[0].is_cut_off = True
    scenario.cluster.config["aether-infra.epoch"] = f"{scenario.cluster.now + 1:.0f}"
    assert scenario.run(lambda each: each.delete(SHOP), timeout_seconds=15) == "done"
    fleet.workers[0].is_cut_off = False
    simulation.sleep(6)
    assert fleet.check().problems[0].startswith(f"worker-1: {SHOP}:1.1.0 still runs")
    fleet.workers[0].stop()
    SimulatedWorker(simulation)
    fleet.await_settled(20)


@pytest.mark.parametrize("are_starting", [True, pytest.param(False, marks=pytest.mark.emulated)])
def test_status_fails_until_lost_applications_are_restored(
    scenario, simulation, monkeypatch, tmp_path, are_starting
):
    def app(*arguments: str) -> int:
        return run(["app", *arguments, "--url", simulation.connect("node-1").url])

    monkeypatch.setattr(backup, "time", session.time)
    fleet, cluster, file = Fleet(scenario, 1), scenario.cluster, str(tmp_path / "backup.tar.gz")
    assert app("backup", file) == 0
    cluster.config = {f"aether-infra.node.{node}": "0 ok 0" for node in cluster.nodes}
    cluster.config["aether-infra.epoch"] = "5000"
    cluster.jars, simulation.saved_jars = {}, {}
    for id_ in [*cluster.blueprints]:
        cluster.delete(id_)
    simulation.sleep(14)
    with monkeypatch.context() as patch:
        patch.setattr(CoreReports, "starting", {*cluster.nodes} if are_starting else set())
        health = fleet.check()
    assert [each.split()[1] for each in health.problems] == [f"{OTHER}:1.0.0", f"{SHOP}:1.1.0"]
    assert all("aether-infra app restore" in each for each in health.problems)
    assert {each.cause for each in health.warnings} <= {NO_REPORT}, "simulated nodes have no repairs"
    assert app("restore", file, "--yes") == 0
    fleet.await_settled(20)
    assert scenario.serves(scenario.current)
    assert not fleet.check().problems


def test_a_cluster_without_applications_is_healthy(simulation):
    def list_problems() -> list[str]:
        simulation.sleep(6)
        return check_cluster(simulation.connect("node-1")).problems

    worker = SimulatedWorker(simulation)
    assert not list_problems()
    assert worker.has("serving")
    scenario = Scenario(simulation, slices=1)
    worker.is_cut_off = True
    for name in (SHOP, OTHER):
        assert scenario.run(lambda each, name=name: each.delete(name), timeout_seconds=15) == "done"
    assert worker.artifacts
    assert not list_problems()
    worker.is_cut_off = False
    assert not list_problems()
    assert not worker.artifacts


def test_the_libraries_of_another_tool_reach_a_worker_and_its_next_process(scenario, simulation):
    worker, artifact = SimulatedWorker(simulation), "org.example:blog-web:1.0.0"
    with zipfile.ZipFile(content := io.BytesIO(), "w") as jar:
        jar.writestr("META-INF/MANIFEST.MF", f"Slice-Artifact: {artifact}\nSlice-Class: Works\n")
        needs = "[shared]\norg.a:json:^1.0.0\norg.a:provided:1.0.0\n[infra]\norg.a:cache:2.0.0-rc1"
        jar.writestr("META-INF/dependencies/Works", needs)
    jars = {artifact: content.getvalue(), "org.a:json:1.0.0": b"json", "org.a:cache:2.0.0-rc1": b"cache"}
    scenario.cluster.jars |= jars
    blueprint = Blueprint("org.example:blog:1.0.0", {}, {}).with_slices({artifact: 3})
    scenario.cluster.publish(blueprint.files["META-INF/blueprint.toml"])
    for restarts in (0, 1):
        simulation.sleep(50)
        assert (worker.has("serving"), len(worker.restarts)) == (True, restarts)
        assert jars.items() <= worker.node.jars.items()
        worker.is_cut_off = worker.is_frozen = True


def inject_fault(fleet: Fleet, rng: random.Random) -> None:
    """One worker gets a fault soon, which may end by itself."""
    worker, cluster = rng.choice(fleet.workers), fleet.simulation.cluster
    faults = [{"is_cut_off": True}, {"is_cut_off": True, "is_unreachable": True}, {"has_database": False}]
    fault, begins = rng.choice(faults), rng.choice([0, rng.uniform(0, 60)])
    cluster.later(begins, lambda: vars(worker).update(fault))
    if rng.random() < 0.6:
        cluster.later(begins + rng.uniform(5, 90), lambda: repair(worker))
    removed = WORKER_KEY + rng.choice(fleet.workers).name
    cluster.later(rng.uniform(0, 60), lambda: cluster.config.pop(removed, None))
    fleet.simulation.log.append(f"{cluster.now + begins:.2f} {worker.name} gets {fault}")


def repair(worker: SimulatedWorker) -> None:
    worker.is_cut_off = worker.is_unreachable = False
    worker.has_database = True


def run_random_command(scenario: Scenario, rng: random.Random, number: int) -> None:
    version = f"{rng.randint(2, 3)}.0.0"
    release = deploy(f"{SHOP}:{version}", build(SHOP, version, 1, content=f"build {number}"))
    changes = [release, release, release, lambda each: each.roll_back(SHOP)]
    if OTHER in scenario.simulation.record.current:
        changes.append(lambda each: OTHER in each.record.current and each.delete(OTHER))
    if rng.random() < 0.35:
        scenario.interrupt(scenario.simulation.kill_cli, writes=rng.randrange(1, 14), reads=rng.randrange(3))
    outcome = scenario.run(rng.choice(changes), timeout_seconds=90, stop_first=rng.random() < 0.5)
    scenario.simulation.before_request = lambda *_: None
    assert outcome in {"done", "killed"}


@pytest.mark.emulated
@pytest.mark.parametrize(
    "seed", [pytest.param(seed, marks=[pytest.mark.weekly] if seed else []) for seed in range(20)]
)
def test_no_worker_serves_the_wrong_code_unnoticed_after_random_faults(seed, tmp_path, monkeypatch, request):
    rng = random.Random(seed)  # noqa: S311
    with closing(Simulation(random.Random(seed), 3, tmp_path, monkeypatch)) as simulation:  # noqa: S311
        request.addfinalizer(lambda: print(*simulation.log, sep="\n"))  # noqa: T201
        fleet = Fleet(Scenario(simulation, slices=1), 2)
        for number in range(3):
            inject_fault(fleet, rng)
            run_random_command(fleet.scenario, rng, number)
        simulation.sleep(60)  # Every fault has begun, and every lock has expired.
        started = hindered_at = simulation.cluster.now
        while unnoticed := fleet.list_unnoticed():
            now = simulation.cluster.now
            if any(" switching " in value for value in simulation.cluster.config.values()):
                hindered_at = now
            assert now < min(hindered_at + OVERDUE_SECONDS, started + LONGEST_SECONDS), unnoticed
            simulation.sleep(5)
        for worker in fleet.workers:
            repair(worker)
        fleet.await_settled(LONGEST_SECONDS)
        assert not simulation.outages[TRAFFIC]
