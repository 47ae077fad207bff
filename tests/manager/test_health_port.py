"""What the manager concludes from the files on a health port."""

import httpx
import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from virtual_time import run

from aether_infra.manager.cloud_interface import Node
from aether_infra.manager.health_port import MAX_BYTES, HealthPortClient, find_gauge

WORKER = Node(id="i-1", node_id="worker-1", role="worker", state="running", address="10.0.0.9")
METRICS = "aether_infra_cpu_utilization 104e-2\n"
FILES = {"/worker-1.txt": "10.0.0.9 serving 2;a:b:1;;\n", "/serving": "", "/metrics.txt": METRICS}


@pytest.mark.parametrize(
    ("changes", "expected"),
    [
        pytest.param({"/metrics.txt": METRICS + "#" * 2 * MAX_BYTES}, (True, 1.0), id="large metrics"),
        pytest.param({"/metrics.txt": 500}, (True, None), id="unreadable metrics"),
        pytest.param({"/serving": 404}, (False, 1.0), id="outdated report"),
        pytest.param({"/worker-1.txt": 404}, (False, None), id="another node has the address"),
        pytest.param({"/worker-1.txt": "<html>"}, None, id="malformed report"),
        pytest.param({"/serving": 503}, None, id="error of a proxy"),
    ],
)
def test_state_of_a_worker(changes: dict[str, str | int], expected: object) -> None:
    def respond(request: httpx.Request) -> httpx.Response:
        file = (FILES | changes)[request.url.path]
        status = file if isinstance(file, int) else 200
        return httpx.Response(status, stream=httpx.ByteStream(str(file).encode()))

    client = HealthPortClient(8071, httpx.MockTransport(respond))
    state = run(lambda: client.read([WORKER])).get(WORKER.node_id)
    assert (state and (state.is_serving, state.cpu)) == expected


@seed(1)
@settings(max_examples=50)
@given(
    other=st.binary().map(lambda data: data.decode(errors="replace")),
    percent=st.integers(0, 200),
    cut=st.integers(1, 8),
)
def test_only_a_complete_gauge_has_a_value(other: str, percent: int, cut: int) -> None:
    metrics = f"{other}\naether_infra_cpu_utilization {percent}e-2\n"
    assert find_gauge(metrics, "cpu_utilization") == percent / 100
    assert find_gauge(metrics[:-cut], "cpu_utilization") is None
    assert find_gauge(f"aether_infra_cpu_utilization {percent / 100}\n", "cpu_utilization") == percent / 100
