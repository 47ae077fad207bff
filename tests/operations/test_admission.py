"""`key admit` succeeds only once every core node has confirmed that its cluster port is open."""

import time

import pytest
from deployed_cluster import NODES, Deployment

from aether_infra.cli.main import run
from aether_infra.operations import admission


def test_the_command_waits_for_every_core_node(
    deployed: Deployment, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(admission, "CONFIRM_SECONDS", 0)
    deployed.create("aws")
    config = deployed.servers.config
    *others, last = NODES
    config |= {f"aether-infra.problems.{node}": "heap open-port" for node in others}
    assert run(["key", "admit"]) == 1
    assert f"the request is not confirmed by {last} " in capsys.readouterr().err

    config[f"aether-infra.problems.{last}"] = "open-port"
    assert run(["key", "admit"]) == 0
    assert int(config["aether-infra.admit"]) == pytest.approx(time.time() + 1800, abs=300)
