"""A cluster that lacks CPU delays an update, and does not fail it."""

import faulty_aether
import pytest
from deployment_scenario import CLIENTS, SHOP, Scenario, build, deploy
from faulty_aether import Behavior

from aether_infra.remote.management_api import ManagementApi, NoResponseError

pytestmark = pytest.mark.scenarios

SATURATED = {"aether-infra.probe.node-2": "1000 99"}


def update(behavior=Behavior.WORKS, slices=1):
    return deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", slices, behavior))


@pytest.fixture
def scenario(simulation):
    return Scenario(simulation, slices=1)


def test_a_lack_of_cpu_extends_the_start_and_is_named_once(scenario, simulation, capsys):
    scenario.cluster.config |= SATURATED
    assert scenario.run(update(Behavior.VERY_SLOW)) == "done"
    assert capsys.readouterr().err.count("lack of CPU on node-2") == 1
    assert not simulation.outages[CLIENTS]


def test_the_timeout_of_the_command_ends_the_extension(scenario):
    scenario.cluster.config |= SATURATED
    started_at = scenario.cluster.now
    assert "timed out" in scenario.run(update(Behavior.HANGS), timeout_seconds=50)
    assert scenario.cluster.now - started_at == pytest.approx(50, abs=5)
    assert not scenario.stops


def test_a_downtime_is_not_extended(scenario, capsys):
    scenario.cluster.config |= SATURATED
    assert "not serving after 20 s" in scenario.run(update(Behavior.HANGS), stop_first=True)
    assert "lack of CPU" in capsys.readouterr().err


def test_each_stage_is_progress(simulation, monkeypatch):
    scenario = Scenario(simulation, slices=2)
    monkeypatch.setitem(faulty_aether.START_SECONDS, Behavior.WORKS, 15)
    assert scenario.run(update(slices=2)) == "done"


def test_a_gap_in_the_renewals_does_not_cost_the_lock(scenario, simulation):
    scenario.interrupt(lambda: simulation.suspend_cli(25), writes=4, reads=0)
    assert scenario.run(update()) == "done"


def test_the_timeouts_of_requests_grow_with_the_response_time(scenario, simulation, monkeypatch, capsys):
    cluster, send, abandoned_reads = scenario.cluster, ManagementApi.send, []

    def send_slowly(api, method, path, *body):
        response = send(api, method, path, *body)
        seconds, timeout = (3 if method == "GET" else 7), api.deadline - cluster.now
        simulation.sleep(min(seconds, timeout))
        if seconds > timeout:
            abandoned_reads.append(method == "GET")
            raise NoResponseError("timed out")
        return response

    monkeypatch.setattr(ManagementApi, "send", send_slowly)
    monkeypatch.setitem(faulty_aether.START_SECONDS, Behavior.WORKS, 90)
    assert scenario.run(update()) == "done"
    assert sum(abandoned_reads) <= 1 + len(cluster.nodes)  # the first read, and a probe of each node
    assert "probably for lack of CPU" in capsys.readouterr().err
    assert not simulation.outages[CLIENTS]
