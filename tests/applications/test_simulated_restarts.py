"""A node that cannot load a slice stops it nowhere else, with and without the repairs."""

import pytest
from deployment_scenario import SHOP, Scenario, build, deploy
from faulty_aether import ELECTION_SECONDS, LOGIN_FAILURE, Count
from simulation import Simulation

from aether_infra.applications.jars import Blueprint, read_slice
from aether_infra.operations.health import check_cluster

pytestmark = pytest.mark.scenarios

AWAY_SECONDS = ELECTION_SECONDS + 4


@pytest.fixture(params=["off", "on"])
def simulation(simulation, request):
    if request.param == "off":
        simulation.turn_repairs_off()
    return simulation


def run_under_load(simulation: Simulation, seconds: int, *steps: int) -> None:
    """Let time pass, while the autoscaler takes random steps."""
    for _ in range(seconds // 4):
        simulation.cluster.autoscale(simulation.rng.choice(steps))
        simulation.sleep(4)


def restart(simulation: Simulation, node: str, *, can_load: bool, load: int = 0) -> None:
    cluster = simulation.cluster
    cluster.kill(node)
    run_under_load(simulation, AWAY_SECONDS, load)
    cluster.misconfigured = set() if can_load else {node}
    cluster.rejoin(node)


def assert_others_serve(scenario: Scenario) -> None:
    cluster = scenario.cluster
    assert not scenario.stops
    assert not any(scenario.simulation.outages.values())
    assert all(scenario.responds(cluster, node) for node in {*cluster.alive} - cluster.misconfigured)


def play(simulation: Simulation) -> None:
    """Nodes restart under a changing load, until one returns with a wrong password. Then the user reverts that."""
    rng, cluster = simulation.rng, simulation.cluster
    simulation.turn_repairs_off()  # They turn the autoscaler off.
    scenario = Scenario(simulation, slices=rng.choice([1, 2]))
    for can_load in [*[True] * rng.randrange(2), False]:
        node = rng.choice(cluster.nodes)
        restart(simulation, node, can_load=can_load, load=rng.choice([0, 1, 1, 1]))
        run_under_load(simulation, 24, *([0] if can_load else [-1, 0, 1]))
        assert_others_serve(scenario)
    restart(simulation, node, can_load=True)
    scenario.assert_converged_on(scenario.current)
    assert_others_serve(scenario)
    size = len(cluster.nodes)
    assert {cluster.counts[name] for name, _ in cluster.targets.values()} == {Count(size, size)}


@pytest.mark.parametrize(
    "seed",
    [
        3,
        *(pytest.param(seed, marks=pytest.mark.emulated) for seed in (0, 1, 2, 4, 5)),
        *(pytest.param(seed, marks=[pytest.mark.emulated, pytest.mark.weekly]) for seed in range(6, 60)),
    ],
)
def test_random_restarts(simulate, seed):
    simulate(seed, play)


@pytest.mark.parametrize("reuses_version", [False, True])
def test_status_quotes_the_cause_until_the_node_has_recovered(simulation, reuses_version):
    def list_causes() -> list[str]:
        problems = check_cluster(simulation.connect("node-1")).problems
        return [each for each in problems if SHOP in each and "failed" in each]

    scenario = Scenario(simulation, slices=1)
    if reuses_version:  # With the repairs, the slice then has a suffix on the nodes.
        scenario.current = build(SHOP, "1.1.0", 1, content="changed")
        scenario.versions.append(scenario.current)
        assert scenario.run(deploy(f"{SHOP}:1.1.0", scenario.current)) == "done"
    restart(simulation, "node-3", can_load=False)
    simulation.sleep(4)
    assert list_causes() == [f"{SHOP}-0:1.1.0 last failed on node-3: {LOGIN_FAILURE}"]
    restart(simulation, "node-3", can_load=True)
    scenario.assert_converged_on(scenario.current)
    scenario.cluster.kill("node-3")
    simulation.sleep(AWAY_SECONDS)
    assert not list_causes()


def test_pinning_the_counts_again_leaves_no_rollback_for_the_next_restart(simulation):
    scenario, cluster = Scenario(simulation, slices=1), simulation.cluster
    restart(simulation, "node-2", can_load=True, load=1)
    simulation.sleep(24)
    assert cluster.counts[f"{SHOP}-0:1.1.0"] == Count(3, 3)
    restart(simulation, "node-3", can_load=False)
    simulation.sleep(10)
    assert_others_serve(scenario)


@pytest.mark.parametrize("starter", ["CLI", "supervisor"])
def test_an_application_that_starts_while_a_node_is_away_survives_its_return(simulation, starter):
    scenario, cluster = Scenario(simulation, slices=2), simulation.cluster
    cluster.kill("node-3")
    simulation.sleep(AWAY_SECONDS)
    if starter == "CLI":
        scenario.versions.append(new := build(SHOP, "2.0.0", 2))
        assert scenario.run(deploy(f"{SHOP}:2.0.0", new)) == "done"
    else:
        cluster.delete(f"{SHOP}:1.1.0")
    simulation.sleep(12)
    simulation.outages.clear()
    cluster.stops.clear()
    cluster.misconfigured = {"node-3"}
    cluster.rejoin("node-3")
    simulation.sleep(10)
    assert_others_serve(scenario)


@pytest.mark.parametrize("can_load_before", [True, False])
def test_the_migrations_of_a_failed_release_leave_the_old_version_safe(simulation, can_load_before):
    """They run with the blueprint of the version that serves. Another migration then blocks the release."""
    scenario = Scenario(simulation, slices=1)
    if not can_load_before:
        restart(simulation, "node-3", can_load=False)
        simulation.sleep(4)
    [(artifact, jar)] = build(SHOP, "2.0.0", 1).items()
    blueprint = Blueprint(f"{SHOP}:2.0.0", {}, {"schema/V1__tables.sql": b""}).with_slices({artifact: 3})
    scenario.cluster.schemas["database.other"] = "MIGRATING"
    slices = [read_slice(jar, artifact)]
    outcome = scenario.run(lambda each: each.deploy(blueprint, slices), timeout_seconds=30)
    assert "another migration is in progress" in outcome
    assert scenario.cluster.migrations
    restart(simulation, "node-3", can_load=False)
    simulation.sleep(10)
    assert_others_serve(scenario)
