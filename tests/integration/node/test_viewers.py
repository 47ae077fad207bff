"""What each key reads from the management API of one real node, beside a control without the repair."""

import httpx
import pytest
from cluster_scenarios import NEEDS_REAL_NODES
from repair_options import load_repairs
from single_node import KEY, run_node

from aether_infra.cluster.protocol import NODE_KEY_NAME

pytestmark = [pytest.mark.real, NEEDS_REAL_NODES]
KEYS = f"client:client:service:VIEWER;node:{NODE_KEY_NAME}:service:VIEWER;operator:ci:service:OPERATOR"
SETTINGS = {"shop": {"url": "postgresql://shop:hunter2@127.0.0.1/shop"}}
PRIVATE = (
    "/api/config",
    "/api/config/overrides",
    "/api/events",
    "/api/traces",
    "/repository/com/example/stored/1.0.0/stored-1.0.0.jar",
)
MONITORING = (
    "/api/status",
    "/api/health",
    "/api/nodes",
    "/api/nodes/lifecycle",
    "/api/node/lifecycle/node-1",
    "/api/cluster/topology",
    "/api/blueprints",
    "/api/slices",
    "/api/node/slices",
    "/api/node/routes",
    "/api/metrics",
    "/api/metrics/prometheus",
    "/api/invocation-metrics",
)


def read_stored_bytes(client: httpx.Client) -> list[int]:
    lines = client.get("/api/metrics/prometheus").text.splitlines()
    return [int(line.split()[1]) for line in lines if line.startswith("aether_infra_stored_bytes ")]


@pytest.mark.parametrize("is_repaired", [True, False], ids=["repaired", "control"])
def test_a_viewer_reads_only_health_and_metrics_which_count_the_stored_jars(tmp_path, is_repaired):
    agent = load_repairs(tmp_path, without="" if is_repaired else "viewers,stored")
    with (
        run_node(tmp_path, agent, tables=SETTINGS, api_keys=KEYS) as node,
        httpx.Client(base_url=node.url, headers={"X-API-Key": KEY}, timeout=60) as admin,
    ):

        def read(key: str, *paths: str) -> set[int]:
            return {admin.get(path, headers={"X-API-Key": key}).status_code for path in paths}

        before = read_stored_bytes(admin)
        admin.put(
            PRIVATE[-1], content=b"".join(bytes([each]) * 2**16 for each in range(16))
        ).raise_for_status()
        growth = [(new - old) // 2**16 for old, new in zip(before, read_stored_bytes(admin), strict=True)]
        assert growth == ([16] if is_repaired else [])

        assert "hunter2" in admin.get("/api/config").text
        assert read("client", *MONITORING) == {200}
        assert read("client", *PRIVATE) == {403 if is_repaired else 200}
        assert "ACCESS_DENIED" not in admin.get("/api/events").text

        assert read("node", *PRIVATE) == read("operator", *PRIVATE) == {200}
        change = {"key": "shop.url", "value": "other"}
        assert admin.post("/api/config", json=change, headers={"X-API-Key": "node"}).status_code == 403
