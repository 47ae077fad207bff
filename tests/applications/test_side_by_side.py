"""A new version starts beside the old one, unless that is unsafe, and exactly one version remains."""

import pytest
from deployment_scenario import CLIENTS, SHOP, Scenario, build, deploy, write_files
from faulty_aether import Behavior, Fault, FaultyCluster

from aether_infra.applications.jars import RESOURCES, Blueprint, read_slice
from aether_infra.cli.main import run
from aether_infra.cluster.jvm_report import format_repaired
from aether_infra.cluster.protocol import BUILD_MARK, strip_builds

EVERY_NODE = "every node"
NEW = build(SHOP, "2.0.0", 1)
UPDATE = deploy(f"{SHOP}:2.0.0", NEW)
OVERLAP = f"aether-infra.overlap.{SHOP}"
STOPS_FIRST = "warning: requests will fail for a few seconds. The old version stops first, because "


@pytest.fixture
def scenario(simulation):
    scenario = Scenario(simulation, slices=1)
    scenario.versions.append(NEW)
    cluster = simulation.cluster
    simulation.watched[EVERY_NODE] = lambda: all(scenario.responds(cluster, node) for node in cluster.alive)
    cluster.events.clear()
    return scenario


def roll_back(transaction):
    transaction.roll_back(SHOP)


def list_starts(cluster):
    """The slices of which node-1 has started an instance since the last call."""
    started = [each["details"] for each in cluster.events if each["type"] == "DEPLOYMENT_STARTED"]
    cluster.events.clear()
    return [strip_builds(each["artifact"]) for each in started if each["nodeId"] == "node-1"]


def test_a_version_starts_once_and_every_node_responds_throughout(scenario, simulation):
    assert scenario.run(UPDATE) == "done"
    assert list_starts(scenario.cluster) == [*NEW]
    assert scenario.stops == dict.fromkeys(scenario.current, 1)
    assert scenario.cluster.config[OVERLAP] == f"{SHOP}:2.0.0"
    assert not simulation.outages[EVERY_NODE]


def test_the_old_version_waits_for_a_slow_node(scenario, simulation, monkeypatch):
    monkeypatch.setattr(FaultyCluster, "occurs", lambda _, fault, *__: fault is Fault.SLOW_INSTANCE)
    monkeypatch.setattr(simulation.rng, "uniform", lambda shortest, _: shortest)
    assert scenario.run(UPDATE) == "done"
    assert not simulation.outages[EVERY_NODE]


def test_the_old_version_stays_if_most_nodes_lack_the_new_one(scenario, simulation):
    def hang(*_):
        for (artifact, node), instance in scenario.cluster.instances.items():
            if artifact in NEW and node != "node-1":
                instance.active_at, instance.listed_as = float("inf"), "LOADING"
        scenario.cluster.events.clear()

    simulation.before_request = hang
    simulation.watched.clear()
    outcome = scenario.run(UPDATE)
    assert "has 1 of 3 instances" in outcome
    assert outcome.endswith("Nothing was stopped")
    assert scenario.serves(scenario.current)


def test_the_old_version_stays_if_the_new_one_is_lost_while_it_is_saved(scenario, simulation, capsys):
    def lose(*_):
        if simulation.record.current[SHOP].id == f"{SHOP}:2.0.0":
            scenario.cluster.delete(f"{SHOP}:2.0.0")

    simulation.before_request = lose
    assert scenario.run(UPDATE) == "done"
    assert "the clean-up is left to the nodes" in capsys.readouterr().err
    scenario.assert_converged_on(NEW)
    assert not simulation.outages[CLIENTS]


@pytest.mark.parametrize("version", ["2.0.0", "1.1.0"])
@pytest.mark.parametrize("behavior", [Behavior.FAILS, Behavior.HANGS])
def test_a_version_that_cannot_start_stops_nothing(scenario, simulation, behavior, version):
    simulation.watched.clear()
    outcome = scenario.run(deploy(f"{SHOP}:{version}", build(SHOP, version, 1, behavior)))
    assert outcome.endswith("Nothing was stopped")
    assert BUILD_MARK not in outcome
    assert not scenario.stops
    assert [id_ for id_ in scenario.cluster.blueprints if SHOP in id_] == [f"{SHOP}:1.1.0"]


@pytest.mark.scenarios
@pytest.mark.parametrize("writes", [6, 3, 4, 5, 7, 8, 9])
def test_the_nodes_finish_or_undo_the_update_of_a_killed_command(scenario, simulation, writes):
    scenario.interrupt(simulation.kill_cli, writes, reads=0)
    assert scenario.run(UPDATE) == "killed"
    scenario.assert_converged_on(scenario.current, NEW)
    assert not simulation.outages[EVERY_NODE]


@pytest.mark.parametrize("is_broken", [False, True], ids=["release", "rollback of a broken one"])
def test_a_leader_that_dies_before_a_stop_leaves_one_version(scenario, simulation, is_broken):
    def kill_leader(method, path):
        if method == "DELETE" and "/blueprint/" in path and not scenario.cluster.dead:
            scenario.cluster.kill("node-1")

    simulation.before_request = kill_leader
    jars = build(SHOP, "2.0.0", 1, Behavior.HANGS) if is_broken else NEW
    assert scenario.run(deploy(f"{SHOP}:2.0.0", jars), "node-2").startswith("failed" if is_broken else "done")
    scenario.assert_converged_on(scenario.current if is_broken else NEW)
    assert not simulation.outages[CLIENTS]


def test_repeating_a_killed_release_of_the_same_version_keeps_serving(scenario, simulation, monkeypatch):
    monkeypatch.setattr(simulation, "_supervise", lambda *_: None)  # The command gets the lock first.
    rebuilt = build(SHOP, "1.1.0", 1, content="rebuilt")
    simulation.before_request = lambda *_: scenario.serves(rebuilt) and simulation.kill_cli()
    assert scenario.run(deploy(f"{SHOP}:1.1.0", rebuilt)) == "killed"
    simulation.before_request = lambda *_: None
    assert scenario.run(deploy(f"{SHOP}:1.1.0", rebuilt)) == "done"
    assert scenario.serves(rebuilt)
    assert not scenario.serves(scenario.current)
    assert not simulation.outages[EVERY_NODE]


def test_only_changed_slices_and_their_callers_restart(simulation, capsys):
    scenario, cluster = Scenario(simulation, slices=3), simulation.cluster
    simulation.watched = {CLIENTS: simulation.watched[CLIENTS]}
    names, jars = [*scenario.current], dict(scenario.current)
    list_starts(cluster)
    for number, changed in enumerate([2, 1, 2, 0]):
        before = dict(jars)
        jars[names[changed]] = build(SHOP, "1.1.0", 3, content=str(number))[names[changed]]
        assert scenario.run(deploy(f"{SHOP}:1.1.0", jars)) == "done"
        assert list_starts(cluster) == names[changed:]
        assert scenario.serves(jars)
    assert scenario.run(roll_back) == "done"
    assert scenario.serves(before)
    list_starts(cluster)

    omitted = Blueprint(f"{SHOP}:1.1.0", {}, {}).with_slices(dict.fromkeys(names, 3))
    assert scenario.run(deploy(f"{SHOP}:1.1.0", before)) == "done"
    assert scenario.run(lambda each: each.deploy(omitted, [])) == "done"
    assert scenario.run(deploy(f"{SHOP}:1.2.0", before)) == "done"
    assert not list_starts(cluster)
    printed = capsys.readouterr().err
    assert (printed.count("is unchanged"), BUILD_MARK in printed) == (2, False)
    assert not simulation.outages[CLIENTS]

    omitted = omitted.with_slices({names[1]: 3})
    assert scenario.run(lambda each: each.deploy(omitted, []), stop_first=True) == "done"
    assert {name: cluster.serving(name) for name in names[:2]} == {name: {before[name]} for name in names[:2]}


def test_new_resources_restart_an_unchanged_slice_once(scenario, simulation):
    slices = [read_slice(jar, name) for name, jar in scenario.current.items()]
    files = {RESOURCES: b"[mail]\nhost = 'new'\n"}
    for version, restarts in (("1.2.0", True), ("1.3.0", False)):
        blueprint = Blueprint(f"{SHOP}:{version}", {}, files).with_slices(dict.fromkeys(scenario.current, 3))
        assert scenario.run(lambda each: each.deploy(blueprint, slices)) == "done"  # noqa: B023
        assert bool(list_starts(scenario.cluster)) == restarts
    assert not simulation.outages[EVERY_NODE]


def test_a_rollback_to_an_overwritten_build_keeps_serving(scenario, simulation):
    """With `--stop-first`, the record is that of 0.14.0: both builds have the same coordinates."""
    rebuilt = build(SHOP, "1.1.0", 1, content="rebuilt")
    assert scenario.run(deploy(f"{SHOP}:1.1.0", rebuilt), stop_first=True) == "done"
    assert BUILD_MARK not in str(simulation.record)
    simulation.outages.clear()
    for jars in (scenario.current, rebuilt, scenario.current):
        assert scenario.run(roll_back) == "done"
        assert scenario.serves(jars)
    assert not simulation.outages[EVERY_NODE]


@pytest.mark.parametrize(
    ("descriptor", "problems", "reason"),
    [
        ("stream.subscription.0.method=receive", "-", "would receive each event twice"),
        ("", "heap", "the heap of node-2 is nearly full"),
    ],
)
def test_an_unsafe_overlap_is_skipped_with_its_reason(
    scenario, simulation, capsys, descriptor, problems, reason
):
    scenario.cluster.config["aether-infra.problems.node-2"] = problems
    capsys.readouterr()
    assert scenario.run(deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 1, content=descriptor))) == "done"
    assert reason in capsys.readouterr().err.partition("Stopping")[0]
    assert simulation.outages[CLIENTS]
    assert OVERLAP not in scenario.cluster.config


def test_without_the_repairs_the_old_version_stops_first(simulation, capsys):
    simulation.turn_repairs_off()
    scenario = Scenario(simulation, slices=1)
    assert f"{STOPS_FIRST}the core nodes run without the repairs" in capsys.readouterr().err
    assert scenario.serves(scenario.current)
    assert OVERLAP not in scenario.cluster.config


@pytest.mark.parametrize("remedy", ["upgrade", "--stop-first"])
@pytest.mark.parametrize(
    ("key", "earlier", "upgraded"),
    [
        ("node.node-3", "3 ok 40", "3 ok 0"),
        (
            "worker.w",
            f"10.0.0.7 serving 99;;;{format_repaired(512)}",
            f"10.0.0.7 serving 99;;;[used=0]{format_repaired(512)}",
        ),
    ],
    ids=["core node", "worker"],
)
def test_a_node_of_the_previous_release_blocks_an_update(
    scenario, simulation, tmp_path, capsys, monkeypatch, key, earlier, upgraded, remedy
):
    monkeypatch.setattr("aether_infra.applications.transaction.wait_for_workers", lambda *_: None)
    simulation.watched.clear()
    cluster = scenario.cluster
    cluster.config[f"aether-infra.{key}"] = earlier
    before = dict(cluster.config), dict(cluster.jars)
    files = write_files(tmp_path, "2.0.0", Behavior.WORKS)
    command = ["app", "deploy", *files, "--url", simulation.connect("node-1").url]
    assert run(command) == 1
    error = capsys.readouterr().err
    assert f"side by side: {key.partition('.')[2]}\nDeploy the cluster" in error
    assert "--stop-first" in error
    assert (cluster.config, cluster.jars) == before
    if remedy == "upgrade":
        cluster.config[f"aether-infra.{key}"] = upgraded
    else:
        command.append(remedy)
    assert run(command) == 0
    assert scenario.serves(NEW)


@pytest.mark.parametrize("has_blueprint", [True, False])
def test_a_temporary_copy_of_the_previous_release_ends(scenario, simulation, has_blueprint):
    """A rolling update loses its JAR, and the leader that should have seen the deletion of its blueprint."""
    cluster, id_ = scenario.cluster, "infra.aether:copy-0a1b2c:1.0.0"
    copy = build("copy-0a1b2c.org.example:shop", "1.1.0", 1)
    cluster.jars |= copy
    cluster.publish(
        Blueprint(id_, {}, {}).with_slices(dict.fromkeys(copy, 3)).files["META-INF/blueprint.toml"]
    )
    cluster.advance(2)
    del cluster.jars[next(iter(copy))]
    if not has_blueprint:
        del cluster.blueprints[id_]
    cluster.kill("node-1")
    scenario.assert_converged_on(scenario.current)
    assert id_ not in cluster.blueprints
    assert not simulation.outages[SHOP]
