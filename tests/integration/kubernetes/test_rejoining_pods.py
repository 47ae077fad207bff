"""Real pods of Aether 1.0.0-rc4 are updated and replaced without an outage.

The application needs Maven, and rc4's SDK. `pytest -s` prints the CLI's output, and the results of the requests.
"""

import subprocess
import time
from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Any

import pytest
import urllib3
from bare_nodes import NEEDS_RC4, build_application
from cli_process import CLI, run_cli
from control_plane import wait_until
from real_pods.background import traffic
from real_pods.cluster import IMAGE, PodCluster
from real_pods.terminal import show, use_pod_cluster
from real_terraform import TIMEOUT_SECONDS

pytestmark = [pytest.mark.real, pytest.mark.weekly, NEEDS_RC4, pytest.mark.timeout(3000)]
FILE = Path("aether.toml")
PODS = [f"aether-node-{number}" for number in range(3)]
FIRST = PODS[0]
SETTINGS = (
    "cloud.environment.REVISION=first-revision",
    "cloud.kubernetes.availability_zones=3",
    "node.heap=384m",
    "node.resources.memory_limit=1Gi",
)


@pytest.fixture(scope="module")
def jars(tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    """Its scope puts the build before the cluster, from whose network Maven can reach no repository."""
    return build_application(tmp_path_factory.mktemp("build"))


@pytest.fixture
def cluster(
    project: None,  # noqa: ARG001 - for its PATH
    tmp_path_factory: pytest.TempPathFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[PodCluster]:
    with use_pod_cluster(tmp_path_factory.mktemp("pods"), monkeypatch) as running:
        running.add_hosts("a", "b", "c")
        yield running


def deploy(cluster: PodCluster, jars: list[Path]) -> str:
    """Deploy the cluster and the application, and return a client's key."""
    options = [f"--image={IMAGE}@{cluster.image.digest}", *(f"--set={each}" for each in SETTINGS)]
    run_cli("init", "--cloud=kubernetes", "--name=shop", "--yes", *options)
    show(run_cli("deploy", "--yes"))
    show(run_cli("app", "deploy", *map(str, jars)))
    return subprocess.check_output([*CLI, "key"], text=True, timeout=TIMEOUT_SECONDS).strip()


def request(cluster: PodCluster, pod: str, port: int, path: str, key: str = "") -> Any:
    """Return the JSON with which one pod responds."""
    address = cluster.core.read_namespaced_pod(pod, "aether").status.pod_ip
    assert address, f"{pod} has no address"
    url = f"http://{address}:{port}{path}"
    response = urllib3.request("GET", url, headers={"X-API-Key": key}, retries=False, timeout=5)
    assert response.status == HTTPStatus.OK, f"{pod} has responded to {path} with {response.status}"
    return response.json()


def responds(url: str, key: str) -> bool:
    with suppress(urllib3.exceptions.HTTPError):
        return (
            urllib3.request("GET", url, headers={"X-API-Key": key}, retries=False, timeout=5).status
            == HTTPStatus.OK
        )
    return False


def list_endpoints(cluster: PodCluster) -> set[str]:
    subsets = cluster.core.read_namespaced_endpoints("aether", "aether").subsets or ()
    return {address.target_ref.name for subset in subsets for address in subset.addresses or ()}


def wait_for_voters(cluster: PodCluster, key: str) -> dict[str, str]:
    """Wait until every pod gets traffic, serves the application and votes. Return the ids of their processes."""
    ids = {}

    def is_healthy() -> bool:
        time.sleep(1)
        assert list_endpoints(cluster) == set(PODS)
        reports = {pod: request(cluster, pod, 8071, "/slot") for pod in PODS}
        ids.update({pod: report["id"] for pod, report in reports.items()})
        for pod, report in reports.items():
            assert set(report["voters"]) == set(ids.values()), report
            assert request(cluster, pod, 8070, "/ping", key)["version"] == "1.0.0"
        return True

    wait_until(is_healthy, TIMEOUT_SECONDS)
    show(f"voters: {ids}")
    return ids


def test_neither_a_rolling_update_nor_a_deleted_pod_fails_a_request(
    jars: list[Path], cluster: PodCluster
) -> None:
    key = deploy(cluster, jars)
    service = cluster.core.read_namespaced_service("aether", "aether").spec.cluster_ip
    original = wait_for_voters(cluster, key)

    with traffic(service, key, path="/ping") as results:
        FILE.write_text(FILE.read_text("utf-8").replace("first-revision", "second-revision"), "utf-8")
        show(run_cli("deploy", "--yes"))
        updated = wait_for_voters(cluster, key)
    assert set(updated.values()).isdisjoint(original.values())
    assert set(results) == {HTTPStatus.OK}

    with traffic(service, key, path="/ping") as results:
        cluster.core.delete_namespaced_pod(FIRST, "aether")
        wait_until(lambda: FIRST not in list_endpoints(cluster))
        replaced = wait_for_voters(cluster, key)
    assert [pod for pod in PODS if replaced[pod] != updated[pod]] == [FIRST]
    assert set(results) == {HTTPStatus.OK}
    show(run_cli("status"))


def test_the_operators_commands_work(jars: list[Path], cluster: PodCluster) -> None:
    key = deploy(cluster, jars)
    original = wait_for_voters(cluster, key)
    show(run_cli("doctor"))
    assert "the node passes its health check" in run_cli("logs", "--node", FIRST)

    with subprocess.Popen([*CLI, "tunnel", "--port=18080", "--app-port=18070"]) as tunnel:
        try:
            wait_until(partial(responds, "http://127.0.0.1:18070/ping", key), TIMEOUT_SECONDS)
            assert responds("http://127.0.0.1:18080/health/ready", key)
        finally:
            tunnel.terminate()

    show(run_cli("restart", FIRST))
    restarted = wait_for_voters(cluster, key)
    assert [pod for pod in PODS if restarted[pod] != original[pod]] == [FIRST]

    show(run_cli("key", "rotate"))
    new_key = subprocess.check_output([*CLI, "key"], text=True, timeout=TIMEOUT_SECONDS).strip()
    assert new_key != key
    for each in (key, new_key):
        wait_for_voters(cluster, each)
    show(run_cli("key", "retire"))
    wait_for_voters(cluster, new_key)
    address = cluster.core.read_namespaced_pod(FIRST, "aether").status.pod_ip
    assert not responds(f"http://{address}:8070/ping", key)
    show(run_cli("status"))
