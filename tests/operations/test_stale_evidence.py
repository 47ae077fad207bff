"""`status` and `deploy` do not present old evidence as the cluster's current state."""

import sys
import time
from contextlib import nullcontext
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import Mock

import pytest
from attrs import evolve, frozen
from deployed_cluster import Deployment, Servers

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.operations import health
from aether_infra.provisioning import outcome as verdict
from aether_infra.remote import tunnels
from aether_infra.remote.executables import AccessError, Executable, Tunnel
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.member_list import read_membership

Capture = pytest.CaptureFixture[str]


@pytest.fixture(autouse=True)
def supervised(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    deployed.servers.storage = "ok"


def ago(seconds: int) -> str:
    return f"{time.time() - seconds:.0f}"


def publish(deployed: Deployment, **values: str) -> None:
    deployed.servers.config |= {f"aether-infra.{key}.node-2": value for key, value in values.items()}


def start_node_2(monkeypatch: pytest.MonkeyPatch, age: int) -> None:
    """Source: `LifecycleEntry` in `NodeLifecycleRoutes.java` of Aether 1.0.0-alpha."""
    ages = {"node-1": 3600, "node-2": age, "node-3": 3600}
    states = [
        {"nodeId": id_, "state": "ON_DUTY", "updatedAt": 1000 * int(ago(each))} for id_, each in ages.items()
    ]
    answer = Servers.answer
    monkeypatch.setattr(
        Servers, "answer", lambda *call: states if call[2] == "/api/nodes/lifecycle" else answer(*call)
    )


def list_vms(*names: str) -> dict[str, Any]:
    vms = [{"name": f"shop-{name}", "zone": "zones/europe-west4-a", "status": "RUNNING"} for name in names]
    return {"gcloud compute instances list": vms}


@pytest.mark.parametrize(
    ("age", "serving_for", "is_healthy"),
    [
        pytest.param(10, 3000, False, id="only its previous process has served"),
        pytest.param(10, None, False, id="a new cluster"),
        pytest.param(10, -100, False, id="load balancers need more checks"),
        pytest.param(50, 5, True, id="it gets traffic"),
        pytest.param(200, None, True, id="its confirmation is overdue"),
    ],
)
def test_a_cluster_is_called_healthy_once_a_returning_node_gets_traffic(
    age: int,
    serving_for: int | None,
    *,
    is_healthy: bool,
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: Capture,
) -> None:
    start_node_2(monkeypatch, age)
    if serving_for:
        publish(deployed, serving=ago(serving_for))
    assert run(["status", "--url", deployed.url]) == 0
    condition = "healthy" if is_healthy else "running, but node-2 may not be in the load balancer yet"
    assert capsys.readouterr().out.startswith(f"Cluster is {condition}:")


@pytest.mark.further
def test_deploy_waits_for_the_load_balancer(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
    deployed.create("gcp-vm")
    start_node_2(monkeypatch, 10)
    clock = Mock(monotonic=time.monotonic, sleep=lambda _: publish(deployed, serving=ago(2)))
    monkeypatch.setattr(verdict, "time", clock)
    found = verdict.wait_until_healthy(Target().find())
    assert found
    assert found.condition == "healthy"


@pytest.mark.further
def test_a_frozen_node_is_not_listed_as_connected(deployed: Deployment, capsys: Capture) -> None:
    deployed.create("gcp-vm", list_vms("node-1", "node-2") | {"silent": ["shop-node-2"]})
    assert run(["status"]) == 0
    output = capsys.readouterr().out
    assert output.startswith("Cluster is running, but node-2 did not respond")
    assert "node-2  core  no response" in output


def test_a_slow_check_notices_a_node_that_was_dropped_meanwhile(
    deployed: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    monkeypatch.setattr(health, "time", Mock(monotonic=Mock(side_effect=[0, 25])))
    monkeypatch.setattr(
        health, "read_membership", lambda api: evolve(read_membership(api), connected=["node-1", "node-3"])
    )
    assert run(["status", "--url", deployed.url]) == 1
    assert "node-2  core  not connected" in capsys.readouterr().out


@frozen
class SlowTunnels(tunnels.Tunnels):
    """The first tunnel neither opens nor fails. A node named `down` rejects its tunnel."""

    attempts: list[str]

    def forward(self, node: PlatformNode, _remote_port: int, port: int) -> Tunnel:
        self.attempts.append(node.name)
        if len(self.attempts) == 1:
            return Executable(sys.executable).listen(
                port, "-ISc", "import time; time.sleep(30); print('too late')"
            )
        if node.name == "down":
            raise AccessError("refused")
        return nullcontext(lambda: True)


@pytest.mark.parametrize(("other", "attempts"), [("up", ["slow", "up"]), ("down", ["slow", "down", "slow"])])
def test_a_slow_tunnel_is_waited_for_only_if_no_other_opens(
    other: str, attempts: list[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(tunnels, "QUICK_START_SECONDS", 0.01)
    monkeypatch.setattr(tunnels, "responds", lambda _: True)
    routes = SlowTunnels(Mock(), [])
    with routes.open([PlatformNode("core", name, name) for name in ("slow", other)]):
        assert routes.attempts == attempts


def test_a_second_opinion_is_not_worth_a_long_wait(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(tunnels, "QUICK_START_SECONDS", 0.01)
    routes = SlowTunnels(Mock(), [])
    with (
        pytest.raises(AccessError) as raised,
        routes.open([PlatformNode("core", "a", "a")], is_optional=True),
    ):
        pass
    assert "too late" not in str(raised.value)
    assert (routes.attempts, routes.unreachable) == (["a"], {"a"})


@pytest.mark.parametrize(
    ("age", "probed", "expected"),
    [
        (3600, 5, ["node-2"]),
        (3600, 229, ["node-2 (an earlier report, which may no longer be true)"]),
        (10, 229, []),
        (10, 5, ["node-2"]),
    ],
)
def test_only_a_confirmed_problem_is_stated_as_a_fact(
    age: int,
    probed: int,
    *,
    expected: list[str],
    deployed: Deployment,
    monkeypatch: pytest.MonkeyPatch,
    capsys: Capture,
) -> None:
    start_node_2(monkeypatch, age)
    publish(deployed, problems="dns", probe=f"{ago(probed)} 5")
    assert run(["status", "--url", deployed.url]) == len(expected)
    lines = capsys.readouterr().err.splitlines()
    assert [line.partition(": DNS")[0].strip() for line in lines if "DNS" in line] == expected


@pytest.mark.further
@pytest.mark.parametrize(("age", "code"), [(229, 0), (5, 1)])
def test_a_problem_is_over_once_the_log_stops_repeating_it(age: int, code: int, deployed: Deployment) -> None:
    payload = {"instance": {"name": "shop-node-2"}, "message": "aether-infra: problems: dns"}
    entry = {"timestamp": (datetime.now(UTC) - timedelta(seconds=age)).isoformat(), "jsonPayload": payload}
    deployed.create("gcp-vm", list_vms("node-2") | {"gcloud logging read *": [entry]})
    publish(deployed, problems="dns", probe=ago(229))
    assert run(["status"]) == code


@pytest.mark.parametrize(
    ("id_", "instances", "code"),
    [("g:app:1", 3, 0), ("g:app:1-aether-infra-91f96fd2", 3, 0), ("g:app:1", 2, 1)],
)
def test_an_application_with_all_its_instances_waits_for_nothing(
    id_: str, instances: int, code: int, deployed: Deployment, capsys: Capture
) -> None:
    deployed.servers.loaded["g:web:1"] = {"age": 9, "hangs": False, "count": instances}
    deployed.servers.config |= {
        "aether-infra.desired": f"1;current {id_} g:web:1 3 0 - g:web:1",
        "aether-infra.stalled": f"{id_} waits for Aether to reset it",
    }
    assert run(["status", "--url", deployed.url]) == code
    assert capsys.readouterr().err.count("waits for Aether") == code
