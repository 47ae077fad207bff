"""When the supervisor moves a node's clients away."""

import pytest

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.ports import HealthCheck

CLOCK = """
    mkdir "$TMP/health" "$TMP/parts"; cd "$TMP"; clock=0
    now() { echo "$clock"; }
    pause() { clock=$((clock + $1)); }
    at() { clock=$1; update_drain; echo $(ls | grep drain || echo -); }
"""
SERVING = "touch health/serving health/ready; update_drain"


@pytest.fixture
def run(shell):
    def run(commands: str, **health: int) -> list[str]:
        environment = AetherCluster(name="shop", health=HealthCheck(**health)).environment("a:a:1", "a")
        return shell(CLOCK + commands, "", environment).splitlines()

    return run


@pytest.mark.parametrize(
    "leave", ["leave_load_balancer", "touch stopping", "serve_if false; ready_if false true"]
)
def test_a_node_that_leaves_drains_at_once_and_closes_idle_connections_later(run, leave):
    assert run(f"{SERVING}; {leave}; at 1; at 30; at 31") == ["draining", "draining", "drained draining"]


def test_a_drain_lasts_longer_if_the_load_balancer_needs_more_checks(run):
    commands = f"{SERVING}; leave_load_balancer; at 0; at 59; at 60"
    assert run(commands, unhealthy_threshold=5) == ["draining", "draining", "drained draining"]


def test_a_node_that_returns_keeps_its_clients_and_can_drain_again(run):
    commands = (
        f"{SERVING}; leave_load_balancer; at 0; at 30; serve_if true; at 40; serve_if false; at 50; at 51"
    )
    assert run(commands)[2:] == ["-", "draining", "draining"]


def test_neither_a_new_node_nor_a_pod_that_must_stay_ready_drains(run):
    assert run(f"at 0; {SERVING}; serve_if false; at 1") == ["-", "-"]


@pytest.mark.parametrize(
    ("facts", "seconds"),
    [
        ("state=connected; touch health/stuck", 12),
        ("state=connected next_size=5", 12),
        ("state=connected", 0),
        ("state=isolated; touch health/stuck", 0),
        ("state=connected next_size=5; leave_load_balancer", 0),
    ],
)
def test_only_a_pod_that_leaves_on_purpose_stays_ready_for_another_check(run, facts, seconds):
    rounds = "while ready_if false leaves_on_purpose; [ -e health/ready ]; do pause 1; done; now"
    assert run(f"{SERVING}; {facts}; {rounds}; ready_if true true; at 20") == [str(seconds), "-"]


@pytest.mark.parametrize(("delay", "seconds"), [(0, 2), (25, 25)])
def test_a_stopping_container_drains_even_without_a_delay(run, delay, seconds):
    assert run(f"{SERVING}; drain_node {delay}; now; ls draining") == [str(seconds), "draining"]


@pytest.mark.parametrize("stop", ["leave_load_balancer; drain_node 0", "touch stopping; update_drain"])
def test_a_container_that_stops_in_its_first_second_of_serving_drains(run, stop):
    assert run(f"update_drain; serve_if true; {stop}; ls draining") == ["draining"]
