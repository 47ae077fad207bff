"""`status`, `logs`, `deploy` and `--url` with standalone workers, which Aether does not list."""

import re
from datetime import UTC, datetime, timedelta
from typing import Any
from unittest.mock import Mock

import pytest
from deployed_cluster import CASES, LABELS, READY, TASKS, Deployment, Servers, task

from aether_infra.cli.main import run
from aether_infra.cli.target_options import Target
from aether_infra.cluster.worker_report import WORKER_KEY, WorkerReport
from aether_infra.operations import worker_health
from aether_infra.operations.worker_health import KEEP_WORKERS
from aether_infra.operations.worker_list import WorkerReports
from aether_infra.provisioning import outcome as verdict
from aether_infra.remote.inventory import PlatformNode
from aether_infra.remote.management_api import ManagementApi

Capture = pytest.CaptureFixture[str]
SERVING = "10.0.0.7 serving 2;g:shop:2;;"
STARTING = "10.0.0.7 starting 0;;;it is starting its applications"
FAILED = "10.0.0.7 failed 0;;;it cannot start g:shop"
BEHIND = "10.0.0.7 serving 1;g:shop:1;behind;"
STANDALONE = {"core_nodes": 3, "min_nodes": 4, "worker_mode": "standalone"}


@pytest.fixture
def cluster(deployed: Deployment, monkeypatch: pytest.MonkeyPatch) -> Deployment:
    monkeypatch.setenv("AETHER_API_KEY", "admin-key")
    monkeypatch.setattr(worker_health, "REPORT_SECONDS", 0)
    deployed.servers.config |= {"aether-infra.desired": "2", "aether-infra.applied": "2"}
    return deployed


def create(cluster: Deployment, case: str, answers: dict[str, Any], **options: Any) -> None:
    cluster.create(case, answers)
    stack = "kubernetes-workload" if case == "kubernetes" else case.partition("-")[0]
    cluster.write_state(stack, {"runtime": STANDALONE}, [*CASES[case][2], *options.get("resources", ())])


def publish(cluster: Deployment, report: str, name: str = "worker-a") -> None:
    cluster.servers.config[WORKER_KEY + name] = report


def list_workers(output: str) -> list[str]:
    return [re.sub("  +", "|", line) for line in output.splitlines() if "  worker  " in line]


def respond_with(monkeypatch: pytest.MonkeyPatch, name: str, leader: str, core: list[str]) -> None:
    """Make the node one that is connected to no other. Source: `ClusterTopologyRoutes.java` of Aether 1.0.0-alpha."""
    responses = {
        "/api/status": {"nodeId": name, "cluster": {"leaderId": leader, "nodes": [{"id": name}]}},
        "/api/cluster/topology": {"coreNodes": core, "clusterSize": len(core)},
    }
    answer = Servers.answer
    monkeypatch.setattr(Servers, "answer", lambda *request: responses.get(request[2]) or answer(*request))


@pytest.mark.parametrize(
    ("report", "code", "row", "message"),
    [
        (SERVING, 0, "serving|g:shop:2", "healthy: 3 core nodes, 1 worker,"),
        (STARTING, 0, "starting|it is starting its applications", "0 workers"),
        (FAILED, 1, "failed|it cannot start g:shop", "the worker worker-a does not serve: it cannot start"),
        ("- serving 1;g:shop:1;;", 0, "serving, behind|g:shop:1", "1 worker"),
        ("- switching 1;g:shop:1;not-serving;", 0, "switching|g:shop:1", "1 worker"),
        ("- serving 2;g:gone:1;behind;", 1, "serving, behind|g:gone:1", "worker-a: g:gone:1 still runs"),
        (BEHIND, 1, "serving, behind|g:shop:1", "worker-a: the deployed version"),
        ("- serving 2;g:a:1 g:b:1;no-record;", 0, "serving|g:a:1, g:b:1", "warning: worker-a: the list of"),
        ("- serving 2;;overloaded;", 1, "serving", "worker-a: overloaded"),
        ("- failed 0;;standalone-agent;\x1b[2J", 1, r"failed|\x1b[2J", "JAVA_TOOL_OPTIONS"),
    ],
)
def test_a_url_is_enough_to_list_the_workers(
    report: str, code: int, row: str, message: str, *, cluster: Deployment, capsys: Capture
) -> None:
    publish(cluster, report)
    publish(cluster, "malformed", "worker-b")
    assert run(["status", "--url", cluster.url]) == code
    output = capsys.readouterr()
    assert list_workers(output.out) == [f"worker-a|worker|{row}"]
    assert message in output.out + output.err


@pytest.mark.parametrize("report", [FAILED, BEHIND])
def test_a_report_that_cannot_be_updated_is_no_failure(
    report: str, cluster: Deployment, capsys: Capture
) -> None:
    publish(cluster, report)
    cluster.servers.config["aether-infra.lock.a"] = "deploy"
    assert run(["status", "--url", cluster.url]) == 0
    assert "(last report)" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("platform", "down", "report", "are_current", "expected"),
    [
        ("pod", "", "", True, [("serving", True)]),
        ("pod", "", FAILED, True, [("serving", True)]),
        ("pod", "Running", FAILED, True, [("failed", False)]),
        ("pod", "Running", FAILED, False, [("not ready", False)]),
        ("pod", "Running", SERVING, True, [("not ready", False)]),
        ("pod", "Terminating", FAILED, True, [("out of service", False)]),
        ("pod", None, FAILED, True, []),
        ("task", "", FAILED, True, [("failed", False)]),
        ("task", None, SERVING, True, []),
        ("vm", "", "", True, [("no report", False)]),
        ("vm", "", "", False, [("no report", True)]),
        ("vm", "stopped", SERVING, True, [("out of service", False)]),
        ("vm", None, SERVING, True, [("serving", True)]),
        ("vm", None, FAILED, True, [("not ready", False)]),
    ],
)
def test_the_platform_corrects_the_reports(
    platform: str, down: str | None, report: str, *, are_current: bool, expected: list[tuple[str, bool]]
) -> None:
    """`down` is the platform's reason, or None if it does not list the worker."""
    nodes = [] if down is None else [PlatformNode("worker", "w", "1", not down, down)]
    nodes.append(PlatformNode("worker", "old", "2"))
    reports = WorkerReports({"w": WorkerReport.parse(report)} if report else {}, are_current)
    deployed = Mock(is_on_vms=platform == "vm", namespace="aether" if platform == "pod" else "")
    assert [(each.state, each.may_serve) for each in reports.match(deployed, nodes, ["old"])] == expected


@pytest.mark.further
def test_a_task_is_found_by_its_address(cluster: Deployment, capsys: Capture) -> None:
    container = {"name": "aether", "networkInterfaces": [{"privateIpv4Address": "10.0.0.7"}]}
    tasks = [TASKS[2], task("workers", 7, containers=[container])]
    create(
        cluster,
        "aws",
        {"aws ecs describe-tasks": {"tasks": tasks}, "aws logs filter-log-events": {"events": []}},
    )
    publish(cluster, SERVING)
    publish(cluster, "10.0.0.8 failed 0;;behind;it has vanished", "worker-b")
    assert run(["status"]) == 0
    assert list_workers(capsys.readouterr().out) == ["t7|worker|serving|g:shop:2"]
    assert run(["logs", "--node", "worker-a"]) == 0
    assert cluster.values("aws logs filter-log-events", "--log-stream-name-prefix") == ["workers/aether/t7"]


def test_the_reports_suffice_without_permission_to_list_the_workers(
    cluster: Deployment, capsys: Capture
) -> None:
    scale_set = ("azurerm_linux_virtual_machine_scale_set", {"name": "w", "resource_group_name": "rg"})
    permitted = ["az network bastion list", "az network bastion tunnel"]
    create(cluster, "azure-vm", {"permitted": permitted}, resources=[scale_set])
    publish(cluster, SERVING)
    assert run(["status"]) == 0
    assert "only the workers that have reported" in capsys.readouterr().err


@pytest.mark.further
def test_deploy_waits_until_a_new_vm_serves(
    cluster: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    vms = [
        {"name": f"shop-{name}", "zone": "zones/europe-west4-a", "status": "RUNNING"}
        for name in ("node-1", "worker-a")
    ]
    create(cluster, "gcp-vm", {"gcloud compute instances list": vms})
    reports = iter([FAILED, "- serving 2;;overloaded;"])
    monkeypatch.setattr(verdict, "SETTLE_SECONDS", 0)
    monkeypatch.setattr(
        verdict, "time", Mock(monotonic=float, sleep=lambda _: publish(cluster, next(reports)))
    )
    assert verdict.wait_until_healthy(Target().find())
    assert re.search(
        "(?s)has not reported.*cannot start g:shop.*warning: worker-a: overl", capsys.readouterr().err
    )


@pytest.mark.further
@pytest.mark.parametrize(
    ("minutes", "keys", "code"),
    [
        (9, {}, 0),
        (11, {}, 1),
        (11, {"aether-infra.lock.a": "deploy"}, 0),
        (11, {f"{WORKER_KEY}worker-b": "10.0.0.8 stopped 5"}, 0),
    ],
    ids=["booting", "late", "cannot report", "scale-in"],
)
def test_a_vm_must_report_by_its_deadline(
    minutes: int, keys: dict[str, str], code: int, cluster: Deployment, capsys: Capture
) -> None:
    started_at = (datetime.now(UTC) - timedelta(minutes=minutes)).isoformat()
    vm = {"zone": "zones/europe-west4-a", "status": "RUNNING", "lastStartTimestamp": started_at}
    vms = [vm | {"name": f"shop-{name}"} for name in ("node-1", "worker-a", "worker-b")]
    create(cluster, "gcp-vm", {"gcloud compute instances list": vms})
    publish(cluster, SERVING)
    cluster.servers.config |= keys
    assert run(["status"]) == code
    assert ("worker-b: the worker runs, but has no current report" in capsys.readouterr().err) == bool(code)


@pytest.mark.further
def test_workers_are_said_to_outlast_the_core_nodes(
    cluster: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    metadata = {"name": "worker-a", "uid": "w", "labels": LABELS | {"aether-role": "worker"}}
    create(cluster, "kubernetes", {"kubectl get pods": {"items": [{"metadata": metadata, "status": READY}]}})
    publish(cluster, SERVING)
    respond_with(monkeypatch, "node-1", "none", ["node-1", "node-2", "node-3"])
    for options in ([], ["--url", cluster.url]):
        assert run(["status", *options]) == 1
        assert KEEP_WORKERS in capsys.readouterr().err


@pytest.mark.parametrize("command", ["status", "app list", "app rollback g:shop", "app delete g:shop --yes"])
def test_the_url_of_a_worker_is_rejected_before_any_write(
    command: str, cluster: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    with monkeypatch.context() as patch:
        respond_with(patch, "i-0a", "i-0a", ["i-0a"])
        patch.setattr(ManagementApi, "write", write := Mock())
        assert run([*command.split(), "--url", cluster.url]) == 1
    assert "is the worker i-0a" in capsys.readouterr().err
    assert not write.called
    assert run(["status", "--url", cluster.url]) == 0


def test_a_member_that_is_cut_off_is_not_mistaken_for_a_worker(
    cluster: Deployment, monkeypatch: pytest.MonkeyPatch, capsys: Capture
) -> None:
    respond_with(monkeypatch, "i-0a", "none", ["node-1", "node-2", "node-3"])
    assert run(["status", "--url", cluster.url]) == 1
    assert "there is no quorum" in capsys.readouterr().err


@pytest.mark.parametrize("key", ["scaling", "standalone_scaling"], ids=["current", "0.14.0"])
@pytest.mark.parametrize("scaling", [None, {"cpu_target": 0.7}])
def test_the_state_says_whether_workers_have_a_manager(
    key: str, scaling: object, deployed: Deployment
) -> None:
    deployed.create("aws", settings='max_nodes = 6\n[cloud.manager]\nenabled = true\nimage = "m:1"')
    deployed.write_state("aws", {"runtime": {"worker_mode": "standalone", key: scaling}}, CASES["aws"][2])
    found = Target().find()
    assert (found.has_workers, found.has_manager) == (True, bool(scaling))
