"""One real node of 1.0.0-rc4 under a flood, and its control. `runtime/node/tests/AdmissionTest.java` has the rules."""

import os
from contextlib import contextmanager

import pytest
from bare_nodes import NEEDS_RC4
from cpu_quota import limit_cpu
from floods import POOL_CAPACITY, Traffic, build_work, count, list_healthy_loads, measure_rate
from lone_node import CLIENT_KEY, run_lone_node

pytestmark = [
    pytest.mark.real,
    pytest.mark.weekly,
    NEEDS_RC4,
    pytest.mark.skipif(os.name != "posix" or os.geteuid() != 0, reason="a CPU quota needs root"),
]
FLOOD_SECONDS = 30
DETECTION_SECONDS = 18
COMPUTATION = "/do/promise-40"


@pytest.fixture(scope="module")
def jars(tmp_path_factory):
    return list(build_work(tmp_path_factory.mktemp("build")).iterdir())


@contextmanager
def run_work(home, jars, omit=""):
    quota = limit_cpu("aether-flooded", 0.5)
    with run_lone_node(home, omit=omit, wrapper=quota, options=["-XX:ActiveProcessorCount=1"]) as node:
        node.deploy(jars)
        traffic = Traffic([("127.0.0.1", node.application_port)], CLIENT_KEY)
        node.wait_for(
            "it serves", lambda: count(*traffic.run(traffic.flood("/work", 20, 1))) == {"served": 20}
        )
        traffic.run(traffic.flood("/do/promise-1", 20, 25))  # A new node is more patient.
        yield traffic


@pytest.fixture(scope="module")
def traffic(tmp_path_factory, jars):
    with run_work(tmp_path_factory.mktemp("node"), jars) as traffic:
        yield traffic


def flood(traffic, path, rate):
    """The outcomes of the flood, and those of the health checks and of another route."""
    others = traffic.send(["/health", "/work"] * FLOOD_SECONDS, 2)
    return traffic.run(traffic.flood(path, rate, FLOOD_SECONDS), others)


def test_without_the_repair_a_flooded_pool_serves_nothing(tmp_path, jars):
    with run_work(tmp_path, jars, omit="shedding") as control:
        outcomes, _ = flood(control, "/do/pool-200", 4 * POOL_CAPACITY)
    assert set(count(outcomes, since=DETECTION_SECONDS)) == {"late"}


@pytest.mark.parametrize("task", ["pool-200", "cache-200", "promise-40", "inline-40", "fetch-10"])
def test_a_flooded_node_serves_its_capacity_and_then_a_healthy_load(traffic, task):
    path = f"/do/{task}"
    capacity = {"pool-200": POOL_CAPACITY, "cache-200": 2 * POOL_CAPACITY}.get(
        task
    ) or traffic.measure_capacity(path)
    outcomes, others = flood(traffic, path, 4 * capacity)
    assert set(count(outcomes, since=DETECTION_SECONDS)) == {"served", "rejected"}, (
        capacity,
        count(outcomes),
    )
    # The host's speed varies, so the scenario with three nodes measures the share of the CPU's capacity.
    least = 0.85 * capacity if task == "pool-200" else capacity / 2
    assert measure_rate(outcomes, DETECTION_SECONDS, FLOOD_SECONDS) >= least
    assert set(count(others)) == {"served"}
    assert set(count(*traffic.run(traffic.flood("/do/wait-2000", 100, 3)))) == {"served"}


@pytest.mark.parametrize("connections", [8, 50, 200])
@pytest.mark.parametrize(("path", "user_rate"), [(COMPUTATION, 1.5), ("/do/pool-200", POOL_CAPACITY / 5)])
def test_a_batch_job_and_the_users_beside_it_lose_no_request(traffic, path, user_rate, connections):
    job, users = traffic.run(traffic.batch(path, connections, 15), traffic.visit(path, user_rate, 15))
    assert set(count(job)) == set(count(users)) == {"served"}


HEALTHY = list_healthy_loads(nodes=1)


@pytest.mark.parametrize("name", HEALTHY)
def test_a_healthy_load_loses_no_request(traffic, name):
    assert set(count(*traffic.run(traffic.send(*HEALTHY[name], patience=20)))) == {"served"}


@pytest.mark.parametrize(("factor", "seconds"), [(0.7, 12), (8, 0.25)], ids=["70 % CPU", "a burst of 2 s"])
def test_healthy_computations_lose_no_request(traffic, factor, seconds):
    rate = factor * traffic.measure_capacity(COMPUTATION, 5)
    assert set(count(*traffic.run(traffic.flood(COMPUTATION, rate, seconds)))) == {"served"}
