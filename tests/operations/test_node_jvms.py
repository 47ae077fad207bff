"""What the CLI concludes from the nodes' reports of their repairs."""

from random import Random
from unittest.mock import Mock

import pytest
from deployed_cluster import Deployment, Servers

from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import NodeJvms, read_jvms
from aether_infra.cli.main import run
from aether_infra.cluster.jvm_report import JvmReport, Repairs, format_repaired
from aether_infra.operations.causes import Finding
from aether_infra.operations.health_result import ClusterHealth
from aether_infra.operations.missing_repairs import NO_REPORT, OUTDATED
from aether_infra.provisioning.outcome import wait_until_healthy
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.member_list import read_membership

APPLIED = "[service=applied][web=applied carriers=ok][repairs=applied heap=1536]"
FAILED = "[service=failed][web=failed carriers=ok][repairs=failed heap=512]"
OFF = "[repairs=off heap=256]"
WORKER = "10.0.0.9 serving 0;;;"


@pytest.fixture(autouse=True)
def lifecycles(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> list[object]:
    """Source: `LifecycleEntry` in `NodeLifecycleRoutes.java` of Aether 1.0.0-alpha."""
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    members = read_membership(ManagementApi(deployed.url, "admin-key")).connected
    states: list[object] = [{"nodeId": id_, "state": "ON_DUTY", "updatedAt": 7} for id_ in members]
    answer = Servers.answer
    monkeypatch.setattr(
        Servers, "answer", lambda *call: states if call[2] == "/api/nodes/lifecycle" else answer(*call)
    )
    deployed.servers.config |= {f"aether-infra.archives.{id_}": f"7 {APPLIED}" for id_ in members}
    return states


def read(deployed: Deployment) -> NodeJvms:
    api = ManagementApi(deployed.url, "admin-key")
    return read_jvms(api, SharedState.read(api), read_membership(api))


@pytest.mark.parametrize(
    ("key", "value", "lacking", "heap_mib"),
    [
        pytest.param("worker.w", WORKER + APPLIED, [], 1536, id="all have them"),
        pytest.param("archives.gone", f"7 {FAILED}", [], 1536, id="a former member"),
        pytest.param("archives.node-2", f"7 {FAILED}", ["node-2"], 512, id="they have failed"),
        pytest.param("archives.node-2", f"7 {OFF}", ["node-2"], 256, id="they are off"),
        pytest.param("worker.w", WORKER + OFF, ["w"], 256, id="they are off on a worker"),
        pytest.param("archives.node-2", "7 applied", ["node-2"], 0, id="malformed"),
        pytest.param("worker.w", WORKER, ["w"], 0, id="a worker without a report"),
    ],
)
def test_unknown_means_no(
    deployed: Deployment, key: str, value: str, lacking: list[str], heap_mib: int
) -> None:
    deployed.servers.config[f"aether-infra.{key}"] = value
    jvms = read(deployed)
    assert (jvms.without_repairs, jvms.have_repairs, jvms.smallest_heap_mib) == (
        lacking,
        not lacking,
        heap_mib,
    )


@pytest.mark.parametrize("archive", ["service", "web", "repairs"])
@pytest.mark.parametrize("state", ["failed", "absent"])
def test_a_node_that_lacks_any_archive_is_outdated(archive: str, state: str) -> None:
    report = APPLIED.replace(f"{archive}=applied", f"{archive}={state}")
    assert JvmReport.split(report) == ("", JvmReport(Repairs.OUTDATED, 1536))


def test_the_last_report_counts_until_the_node_has_had_time_for_a_new_one(deployed: Deployment) -> None:
    deployed.servers.config |= {
        "aether-infra.archives.node-2": f"6 {APPLIED}",
        "aether-infra.probe.node-2": "120",
    }
    jvms = read(deployed)
    assert (jvms.have_repairs, jvms.unconfirmed) == (True, ["node-2"])
    deployed.servers.config["aether-infra.probe.node-2"] = "121"
    jvms = read(deployed)
    assert (jvms.have_repairs, jvms.list_confirmed(Repairs.OUTDATED)) == (False, ["node-2"])


def test_no_report_is_confirmed_if_its_age_cannot_be_read(
    deployed: Deployment, lifecycles: list[object]
) -> None:
    lifecycles.append("malformed")
    jvms = read(deployed)
    assert jvms.by_node
    assert not jvms.confirmed


@pytest.mark.parametrize(
    ("keys", "warning"),
    [
        pytest.param({}, "", id="all have them"),
        pytest.param({"worker.w": "10.0.0.9 starting 0;;;"}, "", id="a worker starts"),
        pytest.param(
            {"archives.node-2": f"7 {OFF}", "worker.w": WORKER + OFF},
            "node-2, w: the repairs are off, so role checks",
            id="off",
        ),
        pytest.param(
            {"archives.node-2": f"7 {FAILED}", "worker.w": WORKER},
            f"node-2, w: {OUTDATED.summary}. Deploy the cluster",
            id="outdated",
        ),
        pytest.param({"archives.node-2": ""}, "node-2: no repairs are reported", id="a silent member"),
        pytest.param(
            {"archives.node-2": f"7 {format_repaired(1536, lacks_carriers=True)}"},
            "node-2: the node runs without its carrier threads",
            id="a PID limit",
        ),
    ],
)
def test_status_warns_of_what_a_node_lacks_and_passes(
    deployed: Deployment, capsys: pytest.CaptureFixture[str], keys: dict[str, str], warning: str
) -> None:
    deployed.servers.config |= {f"aether-infra.{key}": value for key, value in keys.items()}
    assert run(["status", "--url", deployed.url]) == 0
    lines = [each for each in capsys.readouterr().err.splitlines() if "repairs" in each or "carrier" in each]
    assert [each.startswith(f"warning: {warning}") for each in lines] == ([True] if warning else [])


def test_deploy_does_not_warn_of_nodes_that_have_yet_to_report(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    warnings = [Finding(NO_REPORT, ["node-3"]), Finding(OUTDATED, ["node-1"])]
    health = ClusterHealth([], "", [], warnings=warnings)
    monkeypatch.setattr("aether_infra.provisioning.outcome._check", lambda _: health)
    wait_until_healthy(Mock())
    printed = capsys.readouterr().err
    assert f"node-1: {OUTDATED.summary}" in printed
    assert "node-3" not in printed


def test_only_the_end_of_a_text_is_its_report() -> None:
    random = Random(1)  # noqa: S311 - test data
    for _ in range(200):
        text = "".join(random.choices([FAILED, OFF, "[", "]", ";", " ", "heap=9", "\n"], k=6)) + "."
        assert JvmReport.split(text) == (text, JvmReport())
        assert JvmReport.split(text + APPLIED) == (text, JvmReport(Repairs.APPLIED, 1536))
        assert JvmReport.split(text + OFF) == (text, JvmReport(Repairs.OFF, 256))
