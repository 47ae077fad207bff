"""A standalone worker follows the core nodes' record, and keeps serving when it cannot."""

import pytest
from deployment_scenario import OTHER, SHOP, Scenario, build, deploy
from simulated_worker import SimulatedWorker

from aether_infra.applications.desired import SharedState
from aether_infra.applications.repository import checksum
from aether_infra.cluster.protocol import FOLLOW_SECONDS, strip_builds

pytestmark = pytest.mark.scenarios

NEW = build(SHOP, "2.0.0", 2)
UPDATE = deploy(f"{SHOP}:2.0.0", NEW)
OTHER_SLICE = f"{OTHER}-0:1.0.0"


@pytest.fixture
def scenario(simulation):
    return Scenario(simulation, slices=2)


@pytest.fixture
def worker(scenario, simulation):
    """A worker that serves. It must run the shop whenever it gets traffic."""
    worker = SimulatedWorker(simulation)
    simulation.watched["worker"] = lambda: (
        not worker.has("serving") or scenario.responds(worker.node, worker.name)
    )
    simulation.sleep(12)
    assert worker.has("serving")
    assert worker.artifacts == {OTHER_SLICE, *scenario.current}
    yield worker
    assert not simulation.outages["worker"]


def read_report(simulation):
    return SharedState.read(simulation.connect("node-1")).workers["worker-1"]


def test_a_command_returns_once_the_worker_has_followed(scenario, simulation, worker, capsys):
    rebuilt = build(SHOP, "2.0.0", 2, content="rebuilt")
    for change, jars in (
        (UPDATE, NEW),
        (deploy(f"{SHOP}:2.0.0", rebuilt), rebuilt),
        (lambda each: each.roll_back(SHOP), NEW),
    ):
        assert scenario.run(change) == "done"
        recorded = simulation.record.current[SHOP].slices
        assert {*map(strip_builds, recorded)} == {*jars}
        assert worker.artifacts == {OTHER_SLICE, *recorded}
        assert all(
            {*map(checksum, worker.node.serving(name))} == {each.sha1} for name, each in recorded.items()
        )
    assert read_report(simulation).applications == (f"{OTHER}:1.0.0", f"{SHOP}:2.0.0")
    assert len(list((worker.tmp / "worker/jars").iterdir())) == 3
    assert "warning" not in capsys.readouterr().err
    assert not worker.has_left


def test_an_unchanged_slice_keeps_running(scenario, worker):
    assert scenario.run(UPDATE) == "done"
    unchanged, changed = NEW
    instance = worker.node.instances[unchanged, worker.name]
    jars = NEW | {changed: build(SHOP, "2.0.0", 2, content="rebuilt")[changed]}
    assert scenario.run(deploy(f"{SHOP}:3.0.0", jars)) == "done"
    assert changed not in worker.artifacts
    assert worker.node.instances[unchanged, worker.name] is instance
    assert not worker.has_left


def test_it_writes_only_changes_and_never_while_a_core_node_starts(simulation, worker):
    simulation.sleep(4)
    worker.core_writes.clear()
    simulation.sleep(70)
    simulation.starting.add("node-2")
    del simulation.cluster.config["aether-infra.worker.worker-1"]
    simulation.sleep(8)
    assert not worker.core_writes
    simulation.starting.clear()
    simulation.sleep(4)
    assert read_report(simulation).is_serving


def test_a_cut_off_worker_keeps_serving_and_blocks_no_command(scenario, simulation, worker, capsys):
    worker.is_cut_off = True
    assert scenario.run(UPDATE) == "done"
    assert (
        f"warning: worker-1 has not followed (it runs {OTHER}:1.0.0, {SHOP}:1.1.0)" in capsys.readouterr().err
    )
    assert worker.has("no-record")
    worker.is_cut_off = False
    simulation.sleep(16)
    assert worker.artifacts == {OTHER_SLICE, *NEW}
    assert not worker.has("no-record")
    assert not worker.has_left


def test_a_version_that_fails_only_on_the_worker_leaves_it_serving_and_behind(scenario, simulation, worker):
    worker.broken = {*NEW}
    assert scenario.run(UPDATE) == "done"
    simulation.sleep(FOLLOW_SECONDS + 10)
    assert read_report(simulation).problems == ("behind",)
    assert worker.artifacts == {OTHER_SLICE, *scenario.current}
    assert not worker.has_left


@pytest.mark.parametrize("stop_first", [False, True], ids=["side by side", "stop first"])
def test_a_failure_on_the_worker_ends_the_wait_and_is_quoted(scenario, worker, capsys, stop_first):
    worker.broken = {*NEW}
    worker.error = 'Failed\nCaused by: no user "shop"; $(id) \u009b2J'
    assert scenario.run(UPDATE, stop_first=stop_first) == "done"
    cause = f'{SHOP}:2.0.0 does not start: no user "shop"; $(id)'
    assert cause in capsys.readouterr().err.partition("warning: worker-1 has not followed")[2]
    assert stop_first or not worker.has("behind"), "the command has waited for a minute"
    assert "no user" not in (worker.tmp / "health/worker-1.txt").read_text()


def test_an_earlier_failure_does_not_end_the_wait_for_the_next_version(scenario, simulation, worker, capsys):
    worker.broken, worker.error = {*NEW}, "no database"
    assert scenario.run(UPDATE) == "done"
    assert "no database" in capsys.readouterr().err
    fixed = build(SHOP, "3.0.0", 2)
    assert scenario.run(deploy(f"{SHOP}:3.0.0", fixed)) == "done"
    assert worker.artifacts == {OTHER_SLICE, *fixed}
    assert "warning" not in capsys.readouterr().err
    assert not read_report(simulation).reason


def test_a_frozen_process_is_replaced_without_the_core_nodes(simulation, worker):
    worker.is_cut_off = worker.is_frozen = True
    simulation.sleep(50)
    assert worker.restarts == ["Aether does not respond"]
    assert worker.has("serving")


def test_deleting_the_last_application_reaches_the_worker(scenario, simulation, worker):
    del simulation.watched["worker"]
    simulation.cluster.config["aether-infra.epoch"] = (
        "5000"  # All core nodes have restarted, with their disks.
    )
    simulation.sleep(3)
    for name in (OTHER, SHOP):
        assert scenario.run(lambda each, name=name: each.delete(name)) == "done"
    assert not worker.artifacts
    assert not worker.has_left


@pytest.mark.parametrize("is_cut_off", [False, True])
def test_lost_disks_delete_nothing_even_after_the_next_deployments(scenario, simulation, worker, is_cut_off):
    worker.is_cut_off = is_cut_off
    cluster = simulation.cluster
    cluster.config = {f"aether-infra.node.{node}": "0 ok 0" for node in cluster.nodes}
    cluster.config["aether-infra.epoch"] = "5000"
    for id_ in [*cluster.blueprints]:
        cluster.delete(id_)
    simulation.sleep(5)
    assert scenario.run(deploy(f"{OTHER}:3.0.0", build(OTHER, "3.0.0", 1))) == "done"
    worker.is_cut_off = False
    simulation.sleep(70 if is_cut_off else 10)  # A first deployment allows no overlap, so it drains.
    assert worker.artifacts == {f"{OTHER}-0:3.0.0", *scenario.current}
    assert scenario.run(lambda each: each.delete(OTHER)) == "done"
    assert worker.artifacts == {*scenario.current}


@pytest.mark.usefixtures("scenario")
def test_a_new_worker_that_cannot_start_an_application_says_so_and_restarts(simulation):
    worker = SimulatedWorker(simulation)
    worker.broken = {OTHER_SLICE}
    simulation.sleep(12)
    assert (read_report(simulation).state, read_report(simulation).reason) == (
        "failed",
        f"it cannot start {OTHER}; {OTHER}:1.0.0 does not start",
    )
    worker.broken.clear()
    simulation.sleep(25)
    assert len(worker.restarts) == 1
    assert worker.has("serving")
    assert not worker.has_left


def test_an_application_that_also_fails_on_the_core_nodes_keeps_no_worker_out(scenario, simulation):
    for (artifact, _), instance in scenario.cluster.instances.items():
        if artifact == OTHER_SLICE:
            instance.active_at = scenario.cluster.now + 60
    for event in scenario.cluster.events:
        event["type"] = "DEPLOYMENT_STARTED"
    simulation.sleep(35)
    worker = SimulatedWorker(simulation)
    worker.broken = {OTHER_SLICE}
    simulation.sleep(12)
    assert worker.has("serving")
    worker.broken.clear()
    simulation.sleep(40)
    assert (worker.has("serving"), worker.restarts) == (False, []), "it must drain once the core nodes run it"
    simulation.sleep(50)
    assert OTHER_SLICE in worker.artifacts
    assert worker.has("serving")


@pytest.mark.usefixtures("scenario")
def test_a_node_that_the_agent_does_not_recognize_gets_no_traffic(simulation):
    worker = SimulatedWorker(simulation, agent_report="java.lang.NoSuchFieldException: clusterNode")
    simulation.sleep(6)
    report = read_report(simulation)
    assert (report.state, report.problems) == ("failed", ("standalone-agent",))
    assert report.reason.endswith("does not recognize this node: java.lang.NoSuchFieldException: clusterNode")
    assert not worker.has("serving")


@pytest.mark.usefixtures("scenario")
def test_a_new_worker_waits_for_a_quorum_of_the_core_nodes(simulation):
    for node in simulation.cluster.nodes[1:]:
        simulation.cluster.kill(node)
    worker = SimulatedWorker(simulation)
    simulation.sleep(12)
    assert not worker.has("serving")
    assert not worker.artifacts


def test_slices_that_call_each_other_start_although_the_record_has_no_stages(scenario, simulation):
    config = simulation.cluster.config
    config["aether-infra.desired"] = config["aether-infra.desired"].replace(" 3 1 ", " 3 0 ")
    worker = SimulatedWorker(simulation)
    simulation.sleep(14)
    assert worker.has("serving")
    assert worker.artifacts == {OTHER_SLICE, *scenario.current}
