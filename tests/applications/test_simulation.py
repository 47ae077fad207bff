"""The rules of a deployment, in seeded scenarios with the faults that real nodes have shown."""

from collections import Counter
from enum import Enum, auto

import pytest
from deployment_scenario import CLIENTS, MAX_OUTAGE_SECONDS, SHOP, Scenario, build, deploy, write_files
from faulty_aether import Behavior, Fault
from simulation import Simulation

from aether_infra.applications.lock import EXPIRY_SECONDS
from aether_infra.applications.repository import checksum
from aether_infra.applications.transaction import begin
from aether_infra.cli.main import run
from aether_infra.operations.health import check_cluster

pytestmark = pytest.mark.scenarios


class Loss(Enum):
    """What dies during a change."""

    NOTHING = auto()
    OWN_NODE = auto()
    LEADER = auto()
    ANY_NODE = auto()
    CLI = auto()


def play(simulation: Simulation) -> None:
    rng, cluster = simulation.rng, simulation.cluster
    if rng.random() < 0.15:
        simulation.turn_repairs_off()
    scenario = Scenario(simulation, slices=rng.choice([1, 1, 2, 3]))
    # Without a new version, the change is a rollback.
    behavior = rng.choice(
        [Behavior.WORKS, Behavior.WORKS, Behavior.SLOW, Behavior.FAILS, Behavior.HANGS, None]
    )
    if behavior and rng.random() < 0.15:
        scenario.update_with_another_tool()
        simulation.sleep(rng.choice([1.5, 10]))
        cluster.stops.clear()
        simulation.outages.pop(CLIENTS)
    version = rng.choice(["1.1.0", "2.0.0", "2.0.0"])
    new = build(SHOP, version, scenario.slices, behavior, "changed") if behavior else scenario.previous
    change = deploy(f"{SHOP}:{version}", new) if behavior else lambda each: each.roll_back(SHOP)
    scenario.versions.append(new)
    cluster.faults = Counter(rng.choices(list(Fault), k=rng.randrange(4)))
    own = rng.choice(cluster.nodes)
    loss = rng.choice([Loss.NOTHING, *Loss])
    victim = {Loss.OWN_NODE: own, Loss.LEADER: cluster.leader}.get(loss, rng.choice(cluster.nodes))
    stop_first = rng.random() < 0.25
    if loss is not Loss.NOTHING:
        action = simulation.kill_cli if loss is Loss.CLI else lambda: cluster.kill(victim)
        scenario.interrupt(action, writes=rng.randrange(1, 11), reads=rng.randrange(12))
    simulation.log.append(
        f"{behavior or 'rollback'} {version} through {own}; {loss} {victim}; {cluster.faults}; {stop_first=}"
    )

    outcome = scenario.run(change, own, stop_first=stop_first)

    simulation.log.append(outcome)
    stop_first = stop_first or not cluster.runs_two_versions
    if outcome == "killed":
        # The CLI can be killed after it has waited for a version that hangs. The nodes then wait for its lock too.
        limit = MAX_OUTAGE_SECONDS + (EXPIRY_SECONDS if stop_first and behavior is Behavior.HANGS else 0)
        scenario.assert_converged_on(scenario.current, new, max_outage_seconds=limit)
    elif behavior in {Behavior.FAILS, Behavior.HANGS}:
        assert outcome.startswith("failed")
        scenario.assert_converged_on(scenario.current)
        assert stop_first or scenario.stops.keys().isdisjoint(scenario.current)
    else:
        assert outcome == "done"
        assert scenario.serves(new)
        stops = scenario.stops
        scenario.assert_converged_on(new)
        assert scenario.stops == stops, "the nodes stopped the new version"
        assert all(count == (artifact in scenario.current) for artifact, count in stops.items())
    assert stop_first or not simulation.outages[CLIENTS]


@pytest.mark.further
@pytest.mark.parametrize(
    "seed",
    [
        *range(5),
        *(pytest.param(seed, marks=pytest.mark.emulated) for seed in range(5, 20)),
        *(pytest.param(seed, marks=[pytest.mark.emulated, pytest.mark.weekly]) for seed in range(20, 200)),
    ],
)
def test_random_scenario(simulate, seed):
    simulate(seed, play)


def test_a_release_survives_a_repeated_write_that_undoes_its_announcement(simulation):
    scenario = Scenario(simulation, slices=1)
    undone = []

    def undo_once(_method, path):
        if path == "/api/blueprint/deploy" and not undone:
            undone.append(scenario.cluster.config["aether-infra.applied"])
            scenario.cluster.config["aether-infra.applied"] = "replacing -"

    simulation.before_request = undo_once
    new = build(SHOP, "2.0.0", 1)
    scenario.versions.append(new)
    assert scenario.run(deploy(f"{SHOP}:2.0.0", new)) == "done"
    assert undone == [f"replacing {SHOP}:2.0.0 {SHOP}-0:2.0.0"]
    scenario.assert_converged_on(new)
    assert not simulation.outages[CLIENTS]


def test_a_leader_that_dies_between_two_stages_causes_no_rollback(simulate):
    def check(simulation: Simulation) -> None:
        scenario, cluster = Scenario(simulation, slices=2), simulation.cluster
        new = build(SHOP, "2.0.0", 2)
        scenario.versions.append(new)

        def kill_leader(_method: str, _path: str) -> None:
            if not cluster.dead and cluster.serving(f"{SHOP}-0:2.0.0"):
                cluster.kill(cluster.leader)

        simulation.before_request = kill_leader
        follower = next(each for each in cluster.nodes if each != cluster.leader)
        with begin(simulation.connect(follower), timeout_seconds=300, start_seconds=10) as transaction:
            deploy(f"{SHOP}:2.0.0", new)(transaction)
        assert cluster.dead
        scenario.assert_converged_on(new)

    simulate(1, check)


@pytest.mark.parametrize("starter", ["CLI", "supervisor"])
def test_an_instance_that_fails_later_is_replaced_while_the_others_serve(simulate, starter):
    def check(simulation: Simulation) -> None:
        scenario, cluster = Scenario(simulation, slices=2), simulation.cluster
        if starter == "supervisor":
            cluster.delete(f"{SHOP}:1.1.0")
            simulation.sleep(20)
            simulation.outages.clear()
        cluster.break_instance(f"{SHOP}-0:1.1.0", "node-2")
        scenario.assert_converged_on(scenario.current)
        assert not simulation.outages[SHOP]

    simulate(1, check)


@pytest.mark.parametrize("starter", ["CLI", "supervisor"])
def test_instances_that_run_count_although_all_are_listed_as_starting(simulate, monkeypatch, capsys, starter):
    def check(simulation: Simulation) -> None:
        scenario, cluster, new = Scenario(simulation, slices=2), simulation.cluster, build(SHOP, "2.0.0", 2)
        scenario.versions.append(new)
        monkeypatch.setattr(type(cluster), "occurs", lambda _, fault, *__: fault is Fault.WRONG_STATE)
        if starter == "CLI":
            assert scenario.run(deploy(f"{SHOP}:2.0.0", new)) == "done"
            assert "warning" not in capsys.readouterr().err
        else:
            cluster.delete(f"{SHOP}:1.1.0")
        scenario.assert_converged_on(new if starter == "CLI" else scenario.current)

    simulate(1, check)


def test_an_application_restarts_only_if_every_instance_of_a_slice_is_lost(simulate):
    def check(simulation: Simulation) -> None:
        scenario, cluster, artifact = Scenario(simulation, slices=2), simulation.cluster, f"{SHOP}-0:1.1.0"
        for node in cluster.nodes[1:]:
            cluster.instances[artifact, node].is_lost = True
        simulation.sleep(60)
        assert not cluster.stops
        problems = check_cluster(simulation.connect("node-1")).problems
        assert ["LOST on node-2" in each for each in problems] == [True]
        cluster.instances[artifact, "node-1"].is_lost = True
        scenario.assert_converged_on(scenario.current)

    simulate(1, check)


def test_a_rollback_between_two_builds_of_one_version_says_which_runs(simulate, capsys):
    def check(simulation: Simulation) -> None:
        scenario, changed = Scenario(simulation, slices=1), build(SHOP, "1.1.0", 1, content="changed")
        assert scenario.run(deploy(f"{SHOP}:1.1.0", changed)) == "done"
        for jars in (scenario.current, changed):
            capsys.readouterr()
            assert scenario.run(lambda each: each.roll_back(SHOP)) == "done"
            assert scenario.serves(jars)
            assert f"SHA-1 {checksum(*jars.values())}" in capsys.readouterr().err

    simulate(1, check)


def test_command_gives_up_soon_if_it_knows_no_other_node(simulate):
    def check(simulation: Simulation) -> None:
        scenario, cluster = Scenario(simulation, slices=1), simulation.cluster
        cluster.config = {key: value for key, value in cluster.config.items() if ".address." not in key}
        scenario.interrupt(lambda: cluster.kill("node-2"), writes=4, reads=0)
        started_at = cluster.now
        outcome = scenario.run(deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 1)), "node-2")
        assert "no core node is available" in outcome
        assert cluster.now - started_at < 60
        scenario.assert_converged_on(scenario.current)

    simulate(1, check)


def test_next_command_lets_the_nodes_restore_what_a_killed_one_has_stopped(simulate):
    def check(simulation: Simulation) -> None:
        scenario, third = Scenario(simulation, slices=2), "org.example:third"
        scenario.interrupt(simulation.kill_cli, writes=5, reads=0)
        assert scenario.run(deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 2)), stop_first=True) == "killed"
        assert "timed out" in scenario.run(deploy(f"{third}:1.0.0", build(third, "1.0.0", 1, Behavior.HANGS)))
        assert simulation.outages[SHOP] > 0
        scenario.assert_converged_on(scenario.current)

    simulate(1, check)


def test_update_stops_nothing_while_another_migration_blocks_every_start(simulate):
    def check(simulation: Simulation) -> None:
        scenario = Scenario(simulation, slices=1)
        simulation.cluster.schemas["database.other"] = "MIGRATING"
        outcome = scenario.run(deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 1)))
        assert "another migration is in progress" in outcome
        assert not simulation.cluster.stops

    simulate(1, check)


def test_suspended_command_does_not_continue_after_the_nodes_have_taken_over(simulate):
    def check(simulation: Simulation) -> None:
        scenario = Scenario(simulation, slices=1)
        scenario.interrupt(lambda: simulation.suspend_cli(40), writes=4, reads=0)
        assert "the lock expired" in scenario.run(deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 1)))
        scenario.assert_converged_on(scenario.current)

    simulate(1, check)


@pytest.mark.parametrize(
    ("options", "code"),
    [
        ([], 1),
        (["--timeout", "300"], 0),
        (["--start-timeout", "30"], 0),
        (["--timeout", "600", "--start-timeout", "10"], 1),
    ],
    ids=["default", "timeout", "start timeout", "both"],
)
def test_a_slow_slice_gets_the_time_that_the_options_allow(simulate, tmp_path, options, code):
    def check(simulation: Simulation) -> None:
        def app(*arguments: str) -> int:
            return run(["app", *arguments, "--url", simulation.connect("node-1").url])

        assert app("deploy", *write_files(tmp_path, "1.0.0", Behavior.WORKS)) == 0
        assert app("deploy", *write_files(tmp_path, "2.0.0", Behavior.VERY_SLOW), *options) == code
        assert simulation.cluster.serving(f"{SHOP}-0:{'1.0.0' if code else '2.0.0'}")

    simulate(1, check)


def test_an_explicit_timeout_also_applies_to_going_back(simulate, tmp_path, capsys):
    def check(simulation: Simulation) -> None:
        def app(*arguments: str) -> int:
            return run(["app", *arguments, "--timeout", "600", "--url", simulation.connect("node-1").url])

        assert app("deploy", *write_files(tmp_path, "1.0.0", Behavior.VERY_SLOW)) == 0
        assert app("deploy", *write_files(tmp_path, "2.0.0", Behavior.FAILS), "--stop-first") == 1
        assert "The previous version is serving again" in capsys.readouterr().err
        assert app("deploy", *write_files(tmp_path, "3.0.0", Behavior.WORKS)) == 0
        assert app("rollback", "shop") == 0
        assert simulation.cluster.serving(f"{SHOP}-0:1.0.0")

    simulate(1, check)
