"""What a forwarding worker's clients get while a real core node stops. `pytest -s` prints the longest request."""

from __future__ import annotations

import gzip
import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from pathlib import Path

import pytest
from cluster_scenarios import NEEDS_REAL_NODES, NODE_JAR
from kept_connections import KeptConnections
from real_nodes import RealNodes
from servers import wait_for
from single_node import DEMO_JAR, KEY, deploy_jar

from aether_infra.cluster.cluster import AetherCluster
from aether_infra.cluster.java import read_repair_agent
from aether_infra.manager.cloud import NodeSpec

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200), NEEDS_REAL_NODES]
WORKER = 4


@pytest.mark.parametrize("is_repaired", [True, False], ids=["repaired", "control"])
def test_a_stopping_node_rejects_a_forwarded_request_only_with_the_repairs(
    tmp_path: Path, *, is_repaired: bool
) -> None:
    """Otherwise the request waits until the node has closed its connections."""
    agent = tmp_path / "repairs.jar"
    agent.write_bytes(gzip.decompress(read_repair_agent()))
    cluster = AetherCluster(
        name="shop",
        settings={"slice": {"repositories": ["builtin"]}},
        java_options=f"-javaagent:{agent}={tmp_path}/repairs.txt" if is_repaired else "",
    )
    nodes = RealNodes(cluster, NODE_JAR, tmp_path, api_keys=f"{KEY}:admin:service:ADMIN")
    connections = KeptConnections(KEY, timeout_seconds=60)

    def greet() -> tuple[int | str, float]:
        start = time.monotonic()
        status = connections.get(f"http://127.0.0.1:{nodes.management_port(WORKER) + 2}/hello/you")
        return status, time.monotonic() - start

    with closing(nodes), ThreadPoolExecutor(200) as clients:
        nodes.start_core_nodes()
        assert deploy_jar(f"http://127.0.0.1:{nodes.management_port(1)}", DEMO_JAR) == 0
        nodes.create_node(NodeSpec(node_id="worker-1"))
        wait_for(lambda: all(greet()[0] == 200 for _ in range(50)), "the worker")
        stopping = nodes.instances["machine-3"].process
        stopping.terminate()
        requests = []
        while stopping.poll() is None:
            requests.append(clients.submit(greet))
            time.sleep(0.05)
    statuses, seconds = zip(*(each.result() for each in requests), strict=True)
    print(f"{len(statuses)} requests, the longest of {max(seconds):.1f} s")  # noqa: T201
    assert set(statuses) == {200}
    rejections = (tmp_path / f"{WORKER}.log").read_text().count("Route not found locally")
    assert (rejections > len(statuses) / 20) == is_repaired
