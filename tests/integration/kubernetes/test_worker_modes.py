"""A cluster with a forwarding worker upgrades on real pods. With `AETHER_NODE_JAR`, the nodes are real too.

`pytest -s` prints the results of the requests during the upgrade.
"""

import json
import subprocess
import time
from collections.abc import Iterator
from http import HTTPStatus
from pathlib import Path
from urllib.request import Request, urlopen

import pytest
from cli_process import CLI, run_cli
from control_plane import wait_until
from previous_release import NO_HISTORY, extract_release, has_release
from real_pods.background import greet, traffic
from real_pods.cluster import PodCluster
from real_pods.terminal import show, use_pod_cluster
from real_terraform import TIMEOUT_SECONDS, assert_unchanged

pytestmark = [
    pytest.mark.emulated,
    pytest.mark.real,
    pytest.mark.weekly,
    pytest.mark.timeout(3000),
    pytest.mark.usefixtures("project"),
]
FILE = Path("aether.toml")
RELEASE = "0.14.0"
"""The last release with forwarding workers."""
INIT = (
    "init --cloud kubernetes --single-host --demo --yes --min-nodes 4 --max-nodes 4 "
    "--set cloud.worker_mode=forwarding --set cloud.shutdown.deregistration_delay_seconds=5"
)


@pytest.fixture
def cluster(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> Iterator[PodCluster]:
    if not has_release(RELEASE):
        pytest.skip(NO_HISTORY)
    with use_pod_cluster(tmp_path_factory.mktemp("pods"), monkeypatch) as running:
        running.add_hosts("a")
        yield running


def deploy_release(directory: Path) -> str:
    """Deploy a cluster with a worker, and the demo. Returns a client's key."""
    extract_release(RELEASE, directory)
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("PYTHONPATH", str(directory / "constructs"))
        assert RELEASE in run_cli("--version")
        run_cli(*INIT.split())
        show(run_cli("deploy", "--yes"))
        show(run_cli("app", "deploy", "demo/demo-hello-1.0.0.jar", "demo/blueprint.toml"))
        return subprocess.check_output([*CLI, "key"], text=True, timeout=TIMEOUT_SECONDS).strip()


def list_endpoints(cluster: PodCluster, port: str, prefix: str) -> dict[str, str]:
    """The addresses to which the Service sends the requests for a port, by the id of their pod."""
    return {
        address.target_ref.uid: address.ip
        for subset in cluster.core.read_namespaced_endpoints("aether", "aether").subsets or ()
        if port in {each.name for each in subset.ports}
        for address in subset.addresses or ()
        if address.target_ref.name.startswith(prefix)
    }


def wait_for_worker(cluster: PodCluster, *, other_than: str = "") -> tuple[str, str]:
    """Wait until one worker gets traffic, and return its pod's id and address."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        workers = list_endpoints(cluster, "application", "aether-worker")
        if len(workers) == 1 and other_than not in workers:
            return workers.popitem()
        time.sleep(2)
    pytest.fail("no new worker gets traffic")


def is_alone(address: str, key: str) -> bool:
    request = Request(f"http://{address}:8080/api/cluster/topology", headers={"X-API-Key": key})
    with urlopen(request, timeout=60) as response:  # noqa: S310 - HTTP
        return json.load(response)["clusterSize"] == 1


def find_service(cluster: PodCluster) -> str:
    return cluster.core.read_namespaced_service("aether", "aether").spec.cluster_ip


def test_a_forwarding_worker_is_replaced_by_a_standalone_one_without_a_failed_request(
    cluster: PodCluster, tmp_path_factory: pytest.TempPathFactory
) -> None:
    key = deploy_release(tmp_path_factory.mktemp("release"))
    old, address = wait_for_worker(cluster)
    assert not is_alone(address, key)

    FILE.write_text(FILE.read_text("utf-8").replace('"forwarding"', '"standalone"'), "utf-8")
    with traffic(find_service(cluster), key) as results:
        show(run_cli("deploy", "--yes"))
        _, address = wait_for_worker(cluster, other_than=old)
        results.update(greet(address, key) for _ in range(20))
        sent = results.total()
        wait_until(lambda: results.total() > sent + 100)
    assert is_alone(address, key)
    assert not list_endpoints(cluster, "management", "aether-worker")
    assert_unchanged(Path("cdktf.out/stacks/kubernetes-workload"))
    with traffic(find_service(cluster), key) as restart:
        show(run_cli("restart", "aether-node-2"))
    assert set(results + restart) == {HTTPStatus.OK}
