"""The manual's trial and the recovery from failures, on real pods. With `AETHER_NODE_JAR`, the nodes are real too.

The operator does only what the manual and our messages say. `pytest -s` prints those, and the results of the requests.
"""

import os
import re
import shlex
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from pathlib import Path

import pytest
from cli_process import CLI, run_cli, try_cli
from control_plane import wait_until
from doc_pages import ROOT, blocks
from real_pods.background import greet, traffic
from real_pods.cluster import IMAGE, PodCluster
from real_pods.terminal import show, use_pod_cluster
from real_terraform import TIMEOUT_SECONDS, assert_unchanged

from kubernetes import client

pytestmark = [
    pytest.mark.emulated,
    pytest.mark.real,
    pytest.mark.timeout(3000),
    pytest.mark.usefixtures("project"),
]
FILE = Path("aether.toml")
FIRST, SECOND, LAST = (f"aether-node-{number}" for number in range(3))
TRIAL = next(
    block for block in blocks(ROOT / "docs/clouds/kubernetes.md", "console") if "--single-host" in block
)
INIT, DEPLOY, DEPLOY_DEMO, TUNNEL = map(str.split, re.findall(r"\$ aether-infra (.*)", TRIAL))


@pytest.fixture
def cluster(
    tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> Iterator[PodCluster]:
    with use_pod_cluster(tmp_path_factory.mktemp("pods"), monkeypatch) as running:
        yield running


@contextmanager
def until_interrupted(*arguments: str) -> Iterator[None]:
    """Run a command in another terminal, and press Ctrl-C there at the end."""
    with subprocess.Popen([*CLI, *arguments], start_new_session=True, stdin=subprocess.DEVNULL) as process:
        try:
            yield
            os.killpg(process.pid, signal.SIGINT)
            process.wait(TIMEOUT_SECONDS)
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def deploy_demo(cluster: PodCluster) -> tuple[str, str]:
    """Deploy the cluster and the demo, and return the address of the Service and a client's key."""
    show(run_cli(*DEPLOY, "--yes"))
    show(run_cli(*DEPLOY_DEMO))
    address = cluster.core.read_namespaced_service("aether", "aether").spec.cluster_ip
    return address, subprocess.check_output([*CLI, "key"], text=True, timeout=TIMEOUT_SECONDS).strip()


def list_endpoints(cluster: PodCluster) -> set[str]:
    """The pods that get traffic."""
    subsets = cluster.core.read_namespaced_endpoints("aether", "aether").subsets or ()
    return {address.target_ref.name for subset in subsets for address in subset.addresses or ()}


def wait_for_endpoints(cluster: PodCluster, *pods: str) -> None:
    wait_until(lambda: time.sleep(1) or list_endpoints(cluster) == set(pods), TIMEOUT_SECONDS)


def read_status() -> Iterator[subprocess.CompletedProcess[str]]:
    """Run `status` again and again."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    while time.monotonic() < deadline:
        done = try_cli("status")
        show(done.stdout)
        yield done
        time.sleep(15)
    pytest.fail("`status` has not said what the test waits for")


def wait_for_advice(*texts: str) -> None:
    next(done for done in read_status() if all(text in done.stdout for text in texts))


def follow(message: str) -> None:
    """Run the kubectl commands of a message."""
    for command in re.findall(r"(?:\$ |run\s`)(kubectl[^`\n]*)", message):
        subprocess.run(shlex.split(command), check=True, timeout=TIMEOUT_SECONDS)


def recover(cluster: PodCluster, service: tuple[str, str]) -> None:
    """Follow `status` until it is content. Then all three pods must serve."""
    for done in read_status():
        if not done.returncode:
            break
        follow(done.stdout)
    wait_for_endpoints(cluster, FIRST, SECOND, LAST)
    wait_until(lambda: {greet(*service) for _ in range(30)} == {HTTPStatus.OK})


def drain_and_recover(cluster: PodCluster, service: tuple[str, str]) -> None:
    """The advice for a host in maintenance keeps its volume."""
    host = cluster.core.read_namespaced_pod(LAST, "aether").spec.node_name
    volumes = {each.metadata.uid for each in cluster.core.list_persistent_volume().items}
    follow(f"$ kubectl drain {host} --delete-emptydir-data")
    wait_for_advice(f"uncordon {host}")
    recover(cluster, service)
    assert {each.metadata.uid for each in cluster.core.list_persistent_volume().items} == volumes


def test_the_trial_survives_the_loss_of_a_pod_during_a_broken_update(cluster: PodCluster) -> None:
    cluster.add_hosts("a")
    run_cli(*INIT)
    _, key = service = deploy_demo(cluster)
    with until_interrupted(*TUNNEL):
        wait_until(lambda: greet("127.0.0.1", key) == HTTPStatus.OK)

    working = FILE.read_text("utf-8")
    volumes = {each.metadata.uid for each in cluster.core.list_persistent_volume().items}
    with traffic(*service):
        FILE.write_text(working.replace(IMAGE, "example.com/missing:1.0.0-alpha"), "utf-8")
        with until_interrupted(*DEPLOY, "--yes"):
            wait_until(
                lambda: (
                    "missing" in cluster.core.read_namespaced_pod(LAST, "aether").spec.containers[0].image
                ),
                TIMEOUT_SECONDS,
            )
        cluster.core.delete_namespaced_pod(FIRST, "aether")
        wait_for_endpoints(cluster)
        wait_for_advice("revert your last change")
        FILE.write_text(working, "utf-8")
        show(run_cli(*DEPLOY, "--yes"))
        recover(cluster, service)
    assert {each.metadata.uid for each in cluster.core.list_persistent_volume().items} == volumes
    assert_unchanged(Path("cdktf.out/stacks/kubernetes-workload"))

    # A real kubelet passes the line of a node that cannot start on to `status`.
    wrong = {"name": "aether-bundle", "configMap": {"name": "aether-settings"}}
    client.AppsV1Api(cluster.core.api_client).patch_namespaced_stateful_set(
        "aether-node", "aether", {"spec": {"template": {"spec": {"volumes": [wrong]}}}}
    )
    wait_for_advice("the node cannot start: its bundle is missing or damaged")
    assert list_endpoints(cluster) == {FIRST, SECOND}

    run_cli("destroy", "--confirm", "trial")
    assert not cluster.core.list_pod_for_all_namespaces().items


@pytest.mark.weekly
@pytest.mark.parametrize("restarts_another", [False, True], ids=["alone", "then another pod"])
def test_the_first_node_returns_in_another_zone_after_its_host_has_died(
    cluster: PodCluster, *, restarts_another: bool
) -> None:
    cluster.add_hosts("a", "b", "c")
    run_cli(*INIT)
    text = re.sub(r"(?m)^single_host = .*", "availability_zones = 3", FILE.read_text("utf-8"))
    FILE.write_text(text.replace(IMAGE, f"{IMAGE}@{cluster.image.digest}"), "utf-8")
    service = deploy_demo(cluster)
    first, second = (
        cluster.core.read_namespaced_pod(name, "aether").spec.node_name for name in (FIRST, SECOND)
    )
    drain_and_recover(cluster, service)
    cluster.add_hosts(cluster.core.read_node(second).metadata.labels["topology.kubernetes.io/zone"])

    with traffic(*service):
        cluster.power_off(first)
        show(f"{first} is off")
        wait_for_advice(f"{FIRST} is away", "restart no other", f"delete node {first}")
        if restarts_another:
            cluster.core.delete_namespaced_pod(LAST, "aether")
            wait_for_endpoints(cluster)
        else:
            follow(run_cli("restart", FIRST, succeeds=False))
            assert list_endpoints(cluster) == {SECOND, LAST}
        recover(cluster, service)
