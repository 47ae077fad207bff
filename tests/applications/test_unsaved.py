"""A command names the core nodes that have not saved its change, and still succeeds."""

import pytest
from deployment_scenario import SHOP, Scenario, build, deploy

from aether_infra.applications.unsaved import SAVE_SECONDS, warn_of_unsaved_change


@pytest.mark.parametrize(
    ("storage", "warning"),
    [
        ("", ""),
        ("unwritable", "node-3 cannot save the change, because /data is full or read-only"),
        ("incomplete", "node-3 cannot save the change, because it cannot download a JAR"),
        ("ok", "node-3 has not saved the change yet"),
    ],
)
def test_a_release_warns_of_a_node_that_has_not_saved_it(simulation, capsys, storage, warning):
    scenario = Scenario(simulation, slices=1)
    simulation.watched.clear()
    simulation.storage["node-3"] = storage
    assert scenario.run(deploy(f"{SHOP}:2.0.0", build(SHOP, "2.0.0", 1))) == "done"
    warnings = [line for line in capsys.readouterr().err.splitlines() if line.startswith("warning: ")]
    assert warnings == ([f"warning: {warning}: see aether-infra status"] if warning else [])


@pytest.mark.parametrize(
    ("report", "seconds", "warning"),
    [
        ("2 ok 0", 8, ""),
        ("1 unwritable 0", 8, "node-3 cannot save"),
        ("1 ok 0", SAVE_SECONDS, "node-3 has not"),
    ],
)
def test_the_last_node_gets_time_to_report(simulation, capsys, report, seconds, warning):
    cluster = simulation.cluster
    simulation.storage["node-3"] = "ok"
    cluster.config["aether-infra.desired"] = "2"
    cluster.later(8, lambda: cluster.config.update({"aether-infra.node.node-3": report}))
    started_at = cluster.now
    warn_of_unsaved_change(simulation.connect("node-1"))
    assert cluster.now - started_at == pytest.approx(seconds, abs=1.5)
    printed = capsys.readouterr().err
    assert warning in printed
    assert printed.count("warning") == bool(warning)


def test_a_failed_check_is_a_warning(simulation, capsys):
    simulation.cluster.kill("node-1")
    warn_of_unsaved_change(simulation.connect("node-1"))
    assert "warning: cannot check whether every core node has saved the change" in capsys.readouterr().err
