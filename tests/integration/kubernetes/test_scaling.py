"""Autoscaling and a rolling update fail no request, on real pods. With `AETHER_NODE_JAR`, the nodes are real too."""

import re
import subprocess
import time
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from functools import partial
from http import HTTPStatus
from pathlib import Path
from typing import Any

import pytest
from bursts import send_burst
from cli_process import CLI, run_cli
from control_plane import wait_until
from real_pods.background import repeating, traffic
from real_pods.cluster import IMAGE, PodCluster
from real_pods.load_balancer import run_load_balancer
from real_pods.metrics import serve_metrics
from real_pods.terminal import show, use_pod_cluster
from real_terraform import TIMEOUT_SECONDS

pytestmark = [pytest.mark.emulated, pytest.mark.real, pytest.mark.weekly, pytest.mark.timeout(3000)]
FILE = Path("aether.toml")
QUICK_CHECKS = (
    "cloud.health.interval_seconds=5",
    "cloud.health.timeout_seconds=4",
    "cloud.shutdown.deregistration_delay_seconds=14",
)
"""The shortest interval, with the shortest delay that gets no warning."""
SETTINGS = (
    *QUICK_CHECKS,
    "cloud.worker_mode=standalone",
    "cloud.scaling.scale_in_cooldown_seconds=15",
    "cloud.kubernetes.service_type=NodePort",
    "cloud.kubernetes.plain_http=true",
    "node.resources.cpu_request=300m",
)
INIT = "init --cloud kubernetes --single-host --demo --yes --min-nodes 4 --max-nodes 5"


@pytest.fixture
def eks_check(synthesize: Any) -> Mapping[str, Any]:
    stacks = synthesize("\n".join([*QUICK_CHECKS, 'cloud.aws.compute = "eks"']))
    (group,) = stacks["aws"]["resource"]["aws_lb_target_group"].values()
    return group["health_check"]


@pytest.fixture
def cluster(
    project: None,  # noqa: ARG001 - for its PATH
    tmp_path_factory: pytest.TempPathFactory,
    monkeypatch: pytest.MonkeyPatch,
) -> Iterator[PodCluster]:
    with use_pod_cluster(tmp_path_factory.mktemp("pods"), monkeypatch) as running:
        running.add_hosts("a", "b", "c", "a")
        running.open_node_ports()
        yield running


def deploy(cluster: PodCluster) -> str:
    """Deploy small pods and the demo, and return a client's key."""
    run_cli(*INIT.split(), f"--image={IMAGE}", *(f"--set={each}" for each in SETTINGS))
    text = re.sub(r"(?m)^single_host = .*", "availability_zones = 3", FILE.read_text("utf-8"))
    FILE.write_text(text.replace(IMAGE, f"{IMAGE}@{cluster.image.digest}"), "utf-8")
    show(output := run_cli("deploy", "--yes"))
    assert "Install or repair metrics-server" in output
    show(run_cli("app", "deploy", "demo/demo-hello-1.0.0.jar", "demo/blueprint.toml"))
    return subprocess.check_output([*CLI, "key"], text=True, timeout=TIMEOUT_SECONDS).strip()


def list_pods(cluster: PodCluster, selector: str = "") -> list[Any]:
    return cluster.core.list_namespaced_pod("aether", label_selector=selector).items


def is_ready(pod: Any) -> bool:
    return not pod.metadata.deletion_timestamp and any(
        each.ready for each in pod.status.container_statuses or ()
    )


def wait_for_workers(cluster: PodCluster, number: int) -> None:
    """Wait until this many are ready, and no other one is left."""
    workers = partial(list_pods, cluster, "aether-role=worker")
    wait_until(lambda: time.sleep(1) or list(map(is_ready, workers())) == [True] * number)
    show(f"workers: {number}")


@contextmanager
def node_port_traffic(
    cluster: PodCluster, check: Mapping[str, Any], key: str
) -> Iterator[Counter[int | str]]:
    (port,) = cluster.core.read_namespaced_service("aether-application", "aether").spec.ports
    targets = [
        f"{host.status.addresses[0].address}:{port.node_port}" for host in cluster.core.list_node().items
    ]
    used_hosts = {pod.spec.node_name for pod in list_pods(cluster)}
    with (
        run_load_balancer(targets, check, healthy=len(used_hosts)) as listener,
        traffic("127.0.0.1", key, port=listener) as results,
    ):
        yield results


def replace_all_pods(cluster: PodCluster) -> None:
    old = {pod.metadata.uid for pod in list_pods(cluster)}
    FILE.write_text(FILE.read_text("utf-8").replace('"512Mi"', '"520Mi"'), "utf-8")
    show(output := run_cli("deploy", "--yes"))
    assert "cannot scale" not in output
    wait_until(lambda: old.isdisjoint(pod.metadata.uid for pod in list_pods(cluster)))


def test_neither_autoscaling_nor_a_rolling_update_fails_a_request(
    eks_check: Mapping[str, Any], cluster: PodCluster
) -> None:
    key = deploy(cluster)
    service = cluster.core.read_namespaced_service("aether", "aether").spec.cluster_ip
    wait_for_workers(cluster, 1)
    (worker,) = list_pods(cluster, "aether-role=worker")
    with serve_metrics(cluster):
        with repeating(partial(send_burst, worker.status.pod_ip, 8070, "/hello/you", key), 0):
            wait_for_workers(cluster, 2)
        with (
            traffic(service, key) as inside,
            node_port_traffic(cluster, eks_check, key) as outside,
            node_port_traffic(cluster, {**eks_check, "path": "/health"}, key) as control,
        ):
            wait_for_workers(cluster, 1)
            show(f"after the scale-in: {inside} through the Service, {outside} through node ports")
            replace_all_pods(cluster)
    assert set(inside) == {HTTPStatus.OK}
    assert set(outside) == {HTTPStatus.OK}
    assert set(control) > {HTTPStatus.OK}, "a check that ignores the drain must cost requests"
