"""A node counts as repaired only if its running process says so."""

from __future__ import annotations

from random import Random
from unittest.mock import Mock

import pytest
from deployed_cluster import Deployment, Servers

from aether_infra.applications.desired import SharedState
from aether_infra.applications.node_jvms import NodeJvms, find_last_report, read_jvms
from aether_infra.cli.main import run
from aether_infra.cluster.jvm_report import JvmReport, Repairs
from aether_infra.operations.causes import Finding
from aether_infra.operations.health_result import ClusterHealth
from aether_infra.operations.missing_repairs import FAILED_WEB_REPAIRS, NO_REPORT
from aether_infra.provisioning.health import wait_until_healthy
from aether_infra.remote.management_api import ManagementApi
from aether_infra.remote.membership import read_membership

APPLIED = "[repairs=applied heap=1536]"
FAILED = "[repairs=failed heap=512]"
WEB = "[web=applied carriers=ok]"
SERVICE = "[service=applied]"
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


def read(deployed: Deployment, *expected_workers: str) -> NodeJvms:
    api = ManagementApi(deployed.url, "admin-key")
    return read_jvms(api, SharedState.read(api), read_membership(api), expected_workers)


@pytest.mark.parametrize(
    ("key", "value", "lacking", "heap_mib"),
    [
        pytest.param("worker.w", WORKER + APPLIED, [], 1536, id="all have them"),
        pytest.param("archives.gone", f"7 {FAILED}", [], 1536, id="a former member"),
        pytest.param("archives.node-2", f"7 {FAILED}", ["node-2"], 512, id="they have failed"),
        pytest.param("archives.node-2", f"6 {APPLIED}", ["node-2"], 0, id="an earlier process"),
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


def report_web_repairs(deployed: Deployment) -> None:
    members = read(deployed).by_node
    deployed.servers.config |= {f"aether-infra.archives.{id_}": f"7 {WEB}{APPLIED}" for id_ in members}


@pytest.mark.parametrize(
    ("key", "value", "lacking"),
    [
        pytest.param("worker.w", WORKER + WEB + APPLIED, [], id="all have them"),
        pytest.param("worker.w", WORKER + APPLIED, ["w"], id="a worker without them"),
        pytest.param("archives.node-2", f"7 [web=failed carriers=ok]{APPLIED}", ["node-2"], id="failed"),
        pytest.param("archives.node-2", f"7 [web=absent carriers=ok]{APPLIED}", ["node-2"], id="left out"),
    ],
)
def test_the_report_shows_the_web_repairs(
    deployed: Deployment, key: str, value: str, lacking: list[str]
) -> None:
    report_web_repairs(deployed)
    deployed.servers.config[f"aether-infra.{key}"] = value
    jvms = read(deployed)
    assert jvms.without_web_repairs == lacking
    assert jvms.have_repairs


def report_service_repairs(deployed: Deployment) -> None:
    members = read(deployed).by_node
    deployed.servers.config |= {
        f"aether-infra.archives.{id_}": f"7 {SERVICE}{WEB}{APPLIED}" for id_ in members
    }


@pytest.mark.parametrize(
    ("key", "value", "lacking"),
    [
        pytest.param("worker.w", WORKER + SERVICE + WEB + APPLIED, [], id="all have them"),
        pytest.param("worker.w", WORKER + WEB + APPLIED, ["w"], id="a worker without them"),
        pytest.param("archives.node-2", f"7 [service=failed]{WEB}{APPLIED}", ["node-2"], id="failed"),
        pytest.param("archives.node-2", f"7 [service=absent]{WEB}{APPLIED}", ["node-2"], id="left out"),
    ],
)
def test_the_report_shows_the_service_repairs(
    deployed: Deployment, key: str, value: str, lacking: list[str]
) -> None:
    report_service_repairs(deployed)
    deployed.servers.config[f"aether-infra.{key}"] = value
    jvms = read(deployed)
    assert jvms.without_service_repairs == lacking
    assert jvms.by_node
    assert not jvms.without_web_repairs


def test_the_last_report_outlives_its_process(deployed: Deployment) -> None:
    deployed.servers.config["aether-infra.archives.node-2"] = f"6 {SERVICE}{WEB}{APPLIED}"
    report = find_last_report(SharedState.read(ManagementApi(deployed.url, "admin-key")), "node-2")
    assert (report.web, report.service) == (Repairs.APPLIED, Repairs.APPLIED)
    assert read(deployed).without_service_repairs.count("node-2") == 1


def test_a_worker_without_a_report_lacks_them(deployed: Deployment) -> None:
    assert read(deployed, "new").without_repairs == ["new"]


def test_no_report_counts_if_its_age_cannot_be_read(deployed: Deployment, lifecycles: list[object]) -> None:
    lifecycles.append("malformed")
    assert {*read(deployed).by_node.values()} == {JvmReport()}


def test_status_warns_of_failed_repairs(deployed: Deployment, capsys: pytest.CaptureFixture[str]) -> None:
    deployed.servers.config |= {
        "aether-infra.archives.node-2": f"7 {FAILED}",
        "aether-infra.worker.w": WORKER + FAILED,
    }
    assert run(["status", "--url", deployed.url]) == 0
    assert "node-2, w: the repairs have no effect" in "".join(capsys.readouterr())


@pytest.mark.parametrize(
    ("keys", "warning"),
    [
        pytest.param({}, "", id="all have them"),
        pytest.param({"worker.w": "10.0.0.9 starting 0;;;"}, "", id="a worker starts"),
        pytest.param({"worker.w": WORKER}, "w: no repairs are reported, so role", id="off, or on a Droplet"),
        pytest.param(
            {"archives.node-2": ""},
            "node-2: no repairs are reported",
            id="a silent member",
        ),
        pytest.param(
            {"worker.w": f"{WORKER}[service=absent]{WEB}{APPLIED}"},
            "w: the service repairs are missing",
            id="the last is left out",
        ),
        pytest.param(
            {"archives.node-2": f"7 [service=failed]{WEB}{APPLIED}"},
            "node-2: the service repairs have no effect, so transactions",
            id="the last has failed",
        ),
        pytest.param(
            {"worker.w": f"{WORKER}[web=absent carriers=ok]{APPLIED}"},
            "w: the web repairs are missing",
            id="left out",
        ),
        pytest.param(
            {"archives.node-2": f"7 [service=failed][web=failed carriers=ok]{APPLIED}"},
            "node-2: the web repairs have no effect, so role",
            id="failed",
        ),
        pytest.param(
            {"archives.node-2": f"7 {SERVICE}[web=applied carriers=failed]{APPLIED}"},
            "node-2: the node runs without its carrier threads",
            id="a PID limit",
        ),
    ],
)
def test_status_warns_of_what_a_node_lacks_and_passes(
    deployed: Deployment, capsys: pytest.CaptureFixture[str], keys: dict[str, str], warning: str
) -> None:
    report_service_repairs(deployed)
    deployed.servers.config |= {f"aether-infra.{key}": value for key, value in keys.items()}
    assert run(["status", "--url", deployed.url]) == 0
    lines = [each for each in capsys.readouterr().err.splitlines() if "repairs" in each or "carrier" in each]
    assert [each.startswith(f"warning: {warning}") for each in lines] == ([True] if warning else [])


def test_deploy_does_not_warn_of_nodes_that_have_yet_to_report(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    warnings = [Finding(NO_REPORT, ["node-3"]), Finding(FAILED_WEB_REPAIRS, ["node-1"])]
    health = ClusterHealth([], "", [], warnings=warnings)
    monkeypatch.setattr("aether_infra.provisioning.health._check", lambda _: health)
    wait_until_healthy(Mock())
    printed = capsys.readouterr().err
    assert "node-1: the web repairs have no effect" in printed
    assert "node-3" not in printed


def test_only_the_end_of_a_text_is_its_report() -> None:
    random = Random(1)  # noqa: S311 - test data
    for _ in range(200):
        text = "".join(random.choices([FAILED, WEB, SERVICE, "[", "]", ";", " ", "heap=9", "\n"], k=6)) + "."
        assert JvmReport.split(text) == (text, JvmReport())
        assert JvmReport.split(text + APPLIED) == (text, JvmReport(Repairs.APPLIED, 1536))
        assert JvmReport.split(text + WEB + APPLIED) == (
            text,
            JvmReport(Repairs.APPLIED, 1536, Repairs.APPLIED),
        )
